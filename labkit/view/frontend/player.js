/* The player: one time cursor that drives the picture, its caption, the chapters and all views. */
import { Banner, findMarked } from "./banner.js";
import { Bookmarks } from "./bookmarks.js";
import { CaptionPanel } from "./caption.js";
import { Comparison } from "./compare.js";
import { Controls } from "./controls.js";
import { html, setAttribute, setChildren, setText } from "./dom.js";
import { Frame } from "./frame.js";
import { glyphs } from "./glyphs.js";
import { Inspector } from "./inspector.js";
import { HELP, press } from "./keys.js";
import { formatPhrase } from "./words.js";
import { keepFresh, watchSight, watchSize } from "./page.js";
import { legend, pillRow } from "./legend.js";
import { Pending } from "./pending.js";
import { Playback } from "./playback.js";
import { RunStrip } from "./runs.js";
import { scene } from "./scene.js";
import { Timeline } from "./timeline.js";
import { upperBound } from "./trace.js";
import { facts, formatSeconds, pills } from "./words.js";

const ON_MESSAGES = new Set(["drop", "delay", "duplicate", "deliver"]);

export class Player extends Playback {
  /**
   * @param {HTMLElement} root
   * @param {import("./trace.js").Trace} trace
   * @param {{port?: import("./playback.js").Port | null, run?: number, session?: any, speed?: number | null,
   *   reducedMotion?: boolean, views?: string[] | null, onviews?: (names: string[]) => void,
   *   bookmarks?: import("./types.d.ts").Bookmark[],
   *   onbookmarks?: (list: import("./types.d.ts").Bookmark[]) => void}} [options]
   */
  constructor(
    root,
    trace,
    {
      port = null,
      run = 0,
      session = null,
      speed = null,
      reducedMotion,
      views = null,
      onviews = () => {},
      bookmarks = [],
      onbookmarks = () => {},
    } = {},
  ) {
    super(trace, port, speed);
    this.root = root;
    this.session = session;
    this.runNumber = run;
    this.bookmarks = new Bookmarks(this, bookmarks, onbookmarks);
    this.selected = null;
    this.partitionSide = new Set();
    this.splitting = false;
    /** @type {import("./types.d.ts").Cause[]} what led to the caption at the cursor, if the reader asked */
    this.causes = [];
    this.turn = this.index = -1; /* what the last drawing showed: see _turned */
    this.pending = new Pending();
    this.reducedMotion = reducedMotion ?? matchMedia("(prefers-reduced-motion: reduce)").matches;
    this.disposals = [];
    this._parts(views, onviews);
    const { palette, dispose } = keepFresh(root, () => this.refresh());
    this.palette = palette;
    this.disposals.push(
      dispose,
      watchSize(this.root, () => this._resize()),
      watchSight(root, (seen) => {
        this.outOfSight = !seen;
        if (seen) this.refresh();
      }),
    );
    this._resize();
    this.refresh();
  }

  _parts(views, onviews) {
    const { trace } = this;
    const palette = () => this.palette();
    this.inspector = new Inspector(trace, {
      live: Boolean(this.port),
      fault: (action, args, options) => this.fault(action, args, options),
      past: () => this.inPast(),
      onclose: () => this.select(null),
      onlink: (link) => this.select({ type: "link", id: link }),
      onchange: (name, node, direction) => this.stepBy({ kind: "change", name, node }, direction),
      onunit: (unit, direction) => this.stepBy(unit, direction),
      onseek: (seq) => this.goTo(seq),
      onmessage: (seq) => this.select({ type: "message", id: seq }),
    });
    this.timeline = new Timeline(this.film, { onseek: (time) => this.seek(time) });
    this.captionPanel = new CaptionPanel(this);
    this.controls = new Controls(this);
    this.comparison = new Comparison(this);
    this.runs = this.session ? new RunStrip(this.session) : null;
    this.frame = new Frame(trace, {
      seek: (time) => this.seek(time),
      goTo: (seq) => this.goTo(seq),
      select: (selected) => this.select(selected),
      refresh: () => this.refresh(),
      palette,
      clickNode: (id) => this._node(id),
      fault: (action, args) => this.fault(action, args),
      whyNoFaults: () => this.whyNoFaults(),
      stepBy: (unit, direction) => this.stepBy(unit, direction),
    }, {
      names: views,
      beside: [this.captionPanel.element, this.inspector.element, this.controls.faultRow],
      onchange: onviews,
    });
    this.title = html(
      "b",
      { class: "lk-title", title: trace.title },
      trace.title || "Cluster",
    );
    this.facts = html("span", { class: "lk-facts" });
    this.pills = html("span", { class: "lk-pills" });
    this.clock = html("span", { class: "lk-clock" });
    this.banner = new Banner(trace, (seq) => this.goTo(seq));
    this.alert = html("div", { class: "lk-alert", role: "alert", hidden: true });
    this.aloud = html("div", { class: "lk-aloud", "aria-live": "polite" });
    this.legend = html("div", { class: "lk-legend" });
    setChildren(
      this.root,
      html("div", { class: "lk-header" }, this.title, this.facts, this.pills, this.clock),
      this.alert,
      this.banner.element,
      this.comparison.words,
      this.frame.stage,
      html("div", { class: "lk-bar" }, this.controls.playButton, this.timeline.element),
      html("div", { class: "lk-doors" }, this.frame.doors, this.controls.door, this.controls.pace),
      this.controls.element,
      this.runs?.element ?? "",
      this.frame.element,
      this.legend,
      this.aloud,
    );
    this.root.dataset.layout = trace.layout;
    this.root.setAttribute("role", "group");
    setAttribute(
      this.root,
      "aria-label",
      `${trace.title || "Cluster"}: the run, moment by moment. ${HELP}`,
    );
    this.root.setAttribute("data-lm-suppress-shortcuts", "true");
    this.root.tabIndex = -1;
    this._keydown = (event) => press(this, event);
    this.root.addEventListener("keydown", this._keydown);
    this.disposals.push(() => this.root.removeEventListener("keydown", this._keydown));
  }

  /** Takes everything down. */
  dispose() {
    this.disposed = true;
    this.playing = false;
    cancelAnimationFrame(this.request);
    this.frame.dispose();
    for (const dispose of this.disposals) dispose();
    this.root.replaceChildren();
  }

  _resize() {
    this.frame.resize();
    this.refresh();
  }

  /** Why faults cannot be done, or null. */
  whyNoFaults() {
    return this.port ? null : "this is a recording";
  }

  /* --- the cluster's side --- */

  /** New events came. @param {Object<string, any[]>} columns @param {number} now @param {number} skip */
  grow(columns, now, skip) {
    const end = this.atNow || (this.pausedLive && this.pending.size > 0);
    const before = this.trace.length;
    const members = this.trace.nodes.length;
    this.trace.append(columns, now, skip);
    if (this.trace.nodes.length > members) this.frame.renew();
    this.pending.find(this.trace, before);
    if (end && !this.playing && this.pending.size) this.goNow();
    if (this.stepsTried) this._tryOn(before);
    this.refresh();
  }

  /** The cluster has done what was asked, or had nothing to do. */
  settlePending() {
    this.pending.settle();
    this.refresh();
  }

  /** Does something to the cluster; in the past, to another run that begins there.
   * @param {string} action @param {any[]} args @param {Object<string, any>} [options] */
  fault(action, args, options = {}) {
    const off = this.whyNoFaults();
    if (off) {
      this.say(`No action was taken: ${off}.`);
      return;
    }
    if (this._tooLate(action, args)) {
      this.fork(action, args, options);
      return;
    }
    this.pending.add(action, args);
    this.splitting = false;
    this.partitionSide.clear();
    this.port.fault(action, args, options);
    this.refresh();
  }

  /** Whether something can no longer be done to this run as it is shown. @param {string} action @param {any[]} args */
  _tooLate(action, args) {
    if (this.inPast()) return true;
    const send = ON_MESSAGES.has(action) ? this.trace.sendOf.get(args[0]) : undefined;
    return send !== undefined && this.trace.match[send] >= this.count;
  }

  /** Begins another run here, with something done to it.
   * @param {string} action @param {any[]} args @param {Object<string, any>} [options] @param {boolean} [both] plays
   *   the two side by side */
  fork(action, args, options = {}, both = false) {
    this.pause();
    this.splitting = false;
    this.partitionSide.clear();
    this.tell("A new run branches off here");
    this.session.fork({ time: this.time, count: this.count, action, args, options }, both);
  }

  /** Puts another run beside this one, or ends that. @param {import("./trace.js").Trace | null} other @param {any}
   * [about] */
  compare(other, about) {
    this.comparison.with(other, about);
    this.glyphCount = -1;
    if (!other && this.session) this.session.compared = null;
    this.frame.resize(true);
    this.refresh();
  }

  /* --- what a reader asks --- */

  /** Lights up what led to this caption, or no longer. @param {import("./types.d.ts").Cause[]} [causes] */
  explain(causes = this.causes.length ? [] : this.captionPanel.causes()) {
    if (!causes.length && !this.causes.length) return;
    if (causes.length) this.pause();
    this.causes = causes;
    this.captionPanel.explain(causes);
    if (causes.length) this.tell([...causes].reverse().map(({ words }) => words).join("; "));
    this.refresh();
  }

  /** What would be without a message: a running cluster tries it; a recording tells what came of it. @param {number}
   * seq of its send */
  lose(seq) {
    if (seq < 0) return;
    this.pause();
    if (this.port) this.fork("drop", [this.trace.id[seq]], {}, true);
    else this.captionPanel.without(seq);
  }

  /** A sentence for the reader, above the picture. @param {string | null} text @override */
  say(text) {
    this.alert.hidden = !text;
    setText(this.alert, text ?? "");
  }

  /** Says something to those who listen. @param {string} text @override */
  tell(text) {
    this.spokenAt = performance.now();
    setText(this.aloud, text);
  }

  /* --- choosing --- */

  /** @param {import("./types.d.ts").Unit} unit @param {1 | -1} [direction] @override */
  stepBy(unit, direction) {
    this.controls.open(true); /* where it says what the arrows step by */
    super.stepBy(unit, direction);
  }

  /** @param {import("./types.d.ts").Selection | null} selected @override */
  select(selected) {
    if (selected?.type === "message") {
      this.pause(); /* it would be gone before anything can be done to it */
    }
    this.selected = selected;
    this.refresh();
  }

  escape() {
    if (this.splitting) {
      this.splitting = false;
      this.partitionSide.clear();
    }
    this.explain([]);
    const { selected } = this;
    this.select(null);
    if (selected?.type === "node") this.frame.focus(String(selected.id));
  }

  _node(id) {
    if (this.splitting) {
      if (!this.partitionSide.delete(id)) this.partitionSide.add(id);
      this.refresh();
      return;
    }
    this.select({ type: "node", id });
    this.draw(true);
    this.inspector.element.querySelector(".lk-row button, .lk-close")?.focus({
      preventScroll: true,
    });
  }

  /* --- frames --- */

  /** @override */
  refresh() {
    if (this.disposed || this.request) return;
    this.request = requestAnimationFrame((stamp) => this._frame(stamp));
  }

  _frame(stamp) {
    this.request = 0;
    if (this.disposed) return;
    const moving = this.playing &&
      this.stamp !== undefined; /* the first frame draws all, the Play button too */
    if (this.playing) {
      const elapsed = Math.min(0.1, (stamp - (this.stamp ?? stamp)) / 1000);
      this.stamp = stamp;
      this._go(elapsed);
    }
    if (this.playing) this.refresh();
    if (!this.outOfSight) this.draw(!(moving && this.playing), stamp);
  }

  /** Where a role has changed since the last drawing, all parts are drawn anew, or they would contradict each other. */
  _turned() {
    const turn = upperBound(this.trace.roleChanges, this.count - 1);
    const index = this.film.indexAt(this.time);
    const turned = turn !== this.turn || index !== this.index;
    [this.turn, this.index] = [turn, index];
    return turned;
  }

  /** @param {boolean} all  draw the slower parts too @param {number} [stamp] */
  draw(all, stamp = performance.now()) {
    const { trace, selected, film } = this;
    if (!this.palette) return;
    const rate = film.outcomeAt(this.time)
      ? 0
      : this.rate; /* no note or cross lingers into the last frame */
    const shown = scene(trace, this.time, {
      count: this.count,
      fade: 0.4 * rate,
      recent: this.playing ? 0.35 * rate : 0,
      noted: 1.3 * rate,
    });
    this.scene = shown;
    const types = this.comparison.on
      ? new Set([...trace.types.keys(), ...this.comparison.other.types.keys()])
      : trace.types;
    if (this.glyphCount !== types.size) {
      this.glyphCount = types.size;
      this.glyphs = glyphs(types.keys());
    }
    const caption = film.captions[film.indexAt(this.time)];
    this.captionPanel.draw();
    this._drawTimeline();
    setText(this.clock, formatSeconds(this.time));
    const emphasis = {
      selected,
      pending: this.pending.words(this.count),
      partitionSide: this.partitionSide,
      reducedMotion: this.reducedMotion,
      playing: this.playing,
      glyphs: this.glyphs,
      marked: findMarked(trace, shown),
      caption,
      film,
      causes: this.causes,
    };
    const turned = this._turned();
    if (!this.frame.draw(shown, emphasis, all || turned, stamp, this.comparison.moment(emphasis))) {
      return;
    }
    this.inspector.draw(shown, selected, this.controls.stepping);
    this.controls.draw();
    this.runs?.draw();
    pillRow(this.pills, pills(shown));
    setText(this.facts, facts(trace));
    this.legend.hidden = this.frame.names.every((name) => name === "cluster");
    if (!this.legend.hidden) legend(this.legend, trace, this.glyphs, shown);
    this.banner.draw(shown);
    const words = film.outcomeAt(this.time)?.phrases[0] ??
      (this.playing ? film.toldAt(this.time)?.words : null);
    if (words && `${words}` !== this.told) {
      this.told = `${words}`;
      this.tell(formatPhrase(words));
    }
  }

  _drawTimeline() {
    const violation = this.scene.mark &&
      this.film.captions.find(({ kind, to }) => kind === "violation" && to > this.time);
    this.timeline.draw(violation?.from ?? this.time, {
      now: this.trace.now,
      seen: this.port ? Math.max(this.seen, this.time) : Infinity,
      open: Boolean(this.port) && !this.film.outcome,
    });
    this.timeline.flag(this.bookmarks.here);
  }
}
