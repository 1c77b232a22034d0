/* The runs of a live view. Each has a trace and a port to the kernel, and one of them is shown. */
import { alignBatch, KernelPort } from "./port.js";
import { Trace } from "../data/trace.js";
import { RunTree } from "../player/tree.js";

/** @import { Action } from "../base/kinds.js" */
/** @import { PlayerOptions } from "../player/player.js" */
/** @import { EventsMessage, ForkedMessage, KernelMessage, LiveModel } from "../types.d.ts" */
/** @import { RunEntry, Value, Values } from "../types.d.ts" */

export class Session extends RunTree {
  /** @type {Map<number, KernelPort>} The ports of the runs that have been shown, by number. */
  _ports = new Map();
  /** @type {number | null} The run to compare with the requested fork, if any. */
  _compareForkWith = null;
  /** The latest time to which a compared run has been asked to advance. */
  _comparedRequestedTime = -Infinity;

  /**
   * @param {LiveModel} model
   * @param {HTMLElement} root
   */
  constructor(model, root) {
    super(root, [{ run: 0, parent: null, at: 0, count: 0, what: "" }]);
    this.model = model;
    this.header = model.get("header");
    model.on("msg:custom", this._receive);
    this._openPlayer(0, { speed: model.get("speed") });
  }

  close() {
    this.model.off("msg:custom", this._receive);
    for (const port of this._ports.values()) port.disconnect();
    this.model.send({ type: "bye" });
    this.player.dispose();
  }

  /**
   * Ask the kernel to fork the current run at a moment, and to inject a fault there.
   * @param {{time: number, count: number, action: Action, args: Value[], options: Values}} request
   * @param {{compare: boolean}} options Whether to play the new run beside the current one.
   */
  fork(request, { compare }) {
    this._compareForkWith = compare ? this.current : null;
    this.model.send({ type: "fork", run: this.current, ...request });
  }

  /**
   * Keep the compared run in step with the current one.
   * @param {number} time
   */
  advanceComparedRun(time) {
    const run = this.compared;
    if (run === null || run === this.current) return;
    const trace = this.trace(run);
    if (trace.now >= time || this._comparedRequestedTime >= time) return;
    this._comparedRequestedTime = time;
    this.model.send({ type: "advance", run, have: trace.length, to: time });
  }

  /**
   * Create a run's trace. A fork's trace begins with the events that it shares with its parent.
   * @param {number} run
   * @override
   */
  _createTrace(run) {
    const trace = new Trace({ ...this.header, now: 0 });
    if (run !== 0) {
      const { parent, count, at } = this.runs[run];
      const parentTrace = this.trace(parent);
      trace.append(parentTrace.columns(count), at);
      trace.positions = parentTrace.positions;
    }
    return trace;
  }

  /**
   * @param {number} run
   * @returns {PlayerOptions}
   * @override
   */
  _playerOptions(run) {
    if (!this._ports.has(run)) this._ports.set(run, new KernelPort(this.model, this.root, run));
    const port = this._ports.get(run);
    return {
      port,
      onbookmarks: () => this._reportBookmarks(),
      views: this.model.get("views"),
      onviews: (names) => port.reportViews(names),
    };
  }

  /**
   * @param {number} run
   * @override
   */
  _onRunHidden(run) {
    this._ports.get(run)?.disconnect();
  }

  /**
   * @param {number} run
   * @param {PlayerOptions} options
   * @override
   */
  _openPlayer(run, options) {
    const player = super._openPlayer(run, options);
    this._ports.get(run).connect(player);
    return player;
  }

  /**
   * Request the events of a run that has never been shown.
   * @param {number} run
   * @override
   */
  _fetchEvents(run) {
    if (!this._ports.has(run)) this._pull(run);
  }

  /** @param {number} run */
  _pull(run) {
    this.model.send({ type: "pull", run, have: this.trace(run).length });
  }

  _reportBookmarks() {
    const { current: run, bookmarks, player } = this;
    this.model.send({ type: "bookmarks", run, bookmarks, at: player.time });
  }

  /**
   * Handle what concerns the tree of runs. The current run's events are handled by its port.
   * @type {(message: KernelMessage) => void}
   */
  _receive = (message) => {
    const run = message.run ?? 0;
    if (message.type === "forked") {
      this._updateRuns(message.runs);
      this._showFork(message);
    } else if (message.type === "more") {
      this._recordProgress(run, message.now);
    } else if (message.type === "events") {
      if (message.runs) this._updateRuns(message.runs);
      if (message.bookmarks && !this.bookmarks.length) this.bookmarks.push(...message.bookmarks);
      this._recordProgress(run, message.now);
      if (run !== this.current) this._appendToOtherRun(run, message);
    }
  };

  /** @param {RunEntry[]} runs */
  _updateRuns(runs) {
    const previousRuns = this.runs;
    this.runs = runs.map((entry) => ({ ...entry, now: previousRuns[entry.run]?.now }));
    this.player?.refresh();
  }

  /**
   * @param {number} run
   * @param {number} now
   */
  _recordProgress(run, now) {
    if (this.runs[run]) this.runs[run].now = now;
  }

  /** @param {ForkedMessage} message */
  _showFork({ run, error }) {
    if (error) {
      this.player.pendingFaults.clear();
      this.player.showAlert(error);
      return;
    }
    const parent = this._compareForkWith;
    this._compareForkWith = null;
    if (parent === null) {
      this.show(run, { toEnd: true });
    } else {
      this.show(run, { time: this.player.time, count: this.player.count });
      this.compare(parent);
      this.player.play();
    }
  }

  /**
   * Store the events of a run other than the current one, which a comparison needs.
   * @param {number} run
   * @param {EventsMessage} message
   */
  _appendToOtherRun(run, message) {
    const trace = this.trace(run);
    const alignment = alignBatch(trace, message);
    if (!alignment) return;

    const previousNodeCount = trace.nodes.length;
    if (message.positions) trace.positions = message.positions;
    if (message.story) trace.film.update(message.story);
    trace.append(message.columns, alignment.now, alignment.skip);
    if (trace.length < message.length) this._pull(run);

    if (run !== this.compared) return;
    // Comparing again rebuilds the views, which must make room for a node that has joined.
    if (trace.nodes.length > previousNodeCount) this.compare(run);
    this.player.refresh();
  }
}
