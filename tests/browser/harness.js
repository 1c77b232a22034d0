/* Hosts the live view on a test page, with a fake kernel in place of labkit/view/live.py. */

const MAX_BATCH_SIZE = 5000;
// In milliseconds.
const REPLY_DELAY = 5;
const SLOW_REPLY_DELAY = 50;

/**
 * A widget model whose kernel replays a recorded run: it reveals the events as far as the view asks
 * the cluster to advance. It keeps every message from the view in `sent`.
 */
window.FakeModel = class {
  /**
   * @param recording The run's document, with its story.
   * @param options.known The virtual time up to which the events are revealed at first.
   * @param options.openAt The virtual time at which the view opens.
   * @param options.stay Whether the cursor stays there.
   * @param options.fork The events, story and `now` of every fork. Without it, forking fails.
   * @param options.slow If not 0, the most virtual seconds that one request advances the run.
   */
  constructor(recording, options = {}) {
    const { events, story, ...header } = recording;
    const { known = -1, openAt = 0, stay = false, fork = null, slow = 0, speed = null } = options;
    this.openAt = openAt;
    this.stay = stay;
    this.fork = fork;
    this.slow = slow;

    /** The widget's traits. */
    this.values = {
      header: { ...header, run: "test" },
      speed,
      _css: window.labkitStyle,
      views: options.views ?? ["cluster", "table", "spacetime"],
    };

    // Each of these has one item per run.
    this.runs = [{ run: 0, parent: null, at: 0, count: 0, what: "" }];
    this.eventsByRun = [events];
    this.stories = [story];
    this.known = [known];

    this.listeners = new Set();
    this.sent = [];
    /** A test sets this to false to imitate a busy kernel. */
    this.answering = true;
  }

  /* --- The interface of a widget model --- */

  get(name) {
    return this.values[name];
  }

  set(name, value) {
    this.values[name] = value;
  }

  save_changes() {
    this.saved = { ...this.values };
  }

  on(_event, listener) {
    this.listeners.add(listener);
  }

  off(_event, listener) {
    this.listeners.delete(listener);
  }

  send(message) {
    this.sent.push(message);
    if (!this.answering) return;

    if (message.type === "advance") this.advance(message);
    if (message.type === "fork") {
      setTimeout(() => this.answerFork(message), REPLY_DELAY);
    } else if (["hello", "pull", "advance", "fault"].includes(message.type)) {
      setTimeout(() => this.answer(message), this.slow ? SLOW_REPLY_DELAY : REPLY_DELAY);
    }
  }

  /* --- The fake kernel --- */

  /** The events of the original run. */
  get events() {
    return this.eventsByRun[0];
  }

  /** How far the original run has advanced. */
  get now() {
    return this.known[0];
  }

  set now(now) {
    this.known[0] = now;
  }

  /** Return how many events of a run are revealed. */
  length(run = 0) {
    return this.eventsByRun[run].time.filter((time) => time <= this.known[run]).length;
  }

  advance({ run = 0, to }) {
    const limit = this.slow ? this.known[run] + this.slow : Infinity;
    this.known[run] = Math.max(this.known[run], Math.min(to, this.values.header.now, limit));
  }

  /** Return the new captions that have begun, and the view's last one, which may have grown. */
  story({ run, captions: viewCaptionCount = 0 }) {
    const { captions, ...otherParts } = this.stories[run];
    const now = Math.max(0, this.known[run]);
    const begun = captions
      .filter((caption) => caption.from < now)
      .map((caption) => ({ ...caption, to: Math.min(caption.to, now) }));
    const start = Math.max(0, Math.min(viewCaptionCount, begun.length) - 1);
    return { ...otherParts, outcome: null, start, captions: begun.slice(start) };
  }

  /** Answer a request with a batch of events. `overrides` replaces fields of the answer. */
  answer({ type, have, captions, run = 0 }, overrides = {}) {
    const length = this.length(run);
    const end = Math.min(length, have + MAX_BATCH_SIZE);
    const columns = {};
    for (const [name, values] of Object.entries(this.eventsByRun[run])) {
      columns[name] = values.slice(have, end);
    }

    const greeting = { open_at: this.openAt, stay: this.stay, runs: this.runs };
    this.emit({
      type: "events",
      run,
      answers: type,
      start: have,
      columns,
      story: this.story({ run, captions }),
      length,
      now: Math.max(0, this.known[run]),
      faults: "Faults([])",
      fault_count: 1,
      error: null,
      ...(type === "hello" ? greeting : {}),
      ...overrides,
    });
  }

  answerFork({ run: parent, time, count, action, args }) {
    if (!this.fork) {
      const error = "this run cannot be forked";
      this.emit({ type: "forked", run: parent, runs: this.runs, error });
      return;
    }
    const run = this.runs.length;
    this.runs = [...this.runs, { run, parent, at: time, count, what: `${action} ${args}` }];
    this.eventsByRun.push(this.fork.events);
    this.stories.push(this.fork.story);
    this.known.push(this.fork.now);
    this.emit({ type: "forked", run, runs: this.runs, error: null });
  }

  /** Send a message to the view. */
  emit(message) {
    for (const listener of [...this.listeners]) listener(message);
  }
};

/** Add a live view to the page. `find` and `all` search within its shadow root. */
window.mount = (recording, options = {}) => {
  const model = new FakeModel(recording, options);
  const el = document.createElement("div");
  document.body.append(el);
  const dispose = labkitWidget.render({ model, el });
  return {
    model,
    el,
    dispose,
    find: (selector) => el.firstChild.shadowRoot.querySelector(selector),
    all: (selector) => el.firstChild.shadowRoot.querySelectorAll(selector),
  };
};
