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
      header: { ...header, story: { plan: story.plan } },
      speed,
      _css: window.labkitStyle,
      views: options.views ?? ["cluster", "table", "spacetime"],
    };

    // The current run: its number, all its events and captions, and how far it has advanced.
    this.run = 0;
    this.events = events;
    this.wholeStory = story;
    this.now = known;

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

  on(event, listener) {
    if (event === "msg:custom") this.listeners.add(listener);
  }

  off(_event, listener) {
    this.listeners.delete(listener);
  }

  send({ ticket, ...message }) {
    if (!["connect", "ping"].includes(message.type)) this.sent.push(message);
    if (!this.answering) return;
    if (message.run === this.run) this.handle(message);
    const delay = this.slow ? SLOW_REPLY_DELAY : REPLY_DELAY;
    setTimeout(() => this.emit({ type: "acknowledged", ticket }), delay);
  }

  /* --- The fake kernel --- */

  handle(message) {
    if (message.type === "advance") this.advance(message);
    if (message.type === "fork") {
      setTimeout(() => this.answerFork(message), REPLY_DELAY);
    } else if (message.type === "moves") {
      const answer = { type: "moves", run: this.run, code: "scene.run(1.0)" };
      setTimeout(() => this.emit(answer), REPLY_DELAY);
    } else if (["hello", "pull", "advance", "fault"].includes(message.type)) {
      setTimeout(() => this.answer(message), this.slow ? SLOW_REPLY_DELAY : REPLY_DELAY);
    }
  }

  /** Return how many events are revealed. */
  length() {
    return this.events.time.filter((time) => time <= this.now).length;
  }

  advance({ to }) {
    const limit = this.slow ? this.now + this.slow : Infinity;
    this.now = Math.max(this.now, Math.min(to, this.values.header.now, limit));
  }

  /** Return the new captions that have begun, and the view's last one, which may have grown. */
  story(viewCaptionCount = 0) {
    const { captions, ...otherParts } = this.wholeStory;
    const now = Math.max(0, this.now);
    const begun = captions
      .filter((caption) => caption.from < now)
      .map((caption) => ({ ...caption, to: Math.min(caption.to, now) }));
    const start = Math.max(0, Math.min(viewCaptionCount, begun.length) - 1);
    return { ...otherParts, outcome: null, start, captions: begun.slice(start) };
  }

  /** Answer a request with a batch of events. `overrides` replaces fields of the answer. */
  answer({ type, have, captions }, overrides = {}) {
    const length = this.length();
    const end = Math.min(length, have + MAX_BATCH_SIZE);
    const columns = {};
    for (const [name, values] of Object.entries(this.events)) {
      columns[name] = values.slice(have, end);
    }

    const greeting = { open_at: this.openAt, stay: this.stay };
    this.emit({
      type: "events",
      run: this.run,
      answers: type,
      start: have,
      columns,
      story: this.story(captions),
      length,
      now: Math.max(0, this.now),
      error: null,
      ...(type === "hello" ? greeting : {}),
      ...overrides,
    });
  }

  answerFork({ time, count }) {
    if (!this.fork) {
      this.emit({ type: "refused", error: "this run cannot be forked" });
      return;
    }
    this.run += 1;
    this.events = this.fork.events;
    this.wholeStory = this.fork.story;
    this.now = this.fork.now;
    const { run } = this;
    this.emit({ type: "replaced", run, header: {}, shared: count, time, count, is_copy: true });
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
