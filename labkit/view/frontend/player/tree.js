/* A tree of runs, in which each run but the first was forked from another. One run is shown in the
   player, and a second may be shown beside it. */
import { focusedElement } from "../base/dom.js";
import { Player } from "./player.js";

/** @import { PlayerOptions } from "./player.js" */
/** @import { Trace } from "../data/trace.js" */
/** @import { Bookmark, RunEntry } from "../types.d.ts" */

/**
 * The base class for the runs of a live view and for those of a recording. A subclass implements
 * `_createTrace`, and calls `_openPlayer` to show the first run.
 */
export class RunTree {
  /** The number of the run that is shown. */
  current = 0;
  /** @type {number | null} The number of the run that is shown beside it. */
  compared = null;
  /** @type {Player} The player of the current run. */
  player = null;
  /** @type {Bookmark[]} The bookmarks of all runs. */
  bookmarks = [];
  /** Whether a prediction waits for the run's end, which nothing may give away until then. */
  isEndAwaited = false;
  /** @type {Map<number, Trace>} */
  _traces = new Map();

  /**
   * @param {HTMLElement} root The element that the player fills.
   * @param {RunEntry[]} runs By number.
   */
  constructor(root, runs) {
    this.root = root;
    this.runs = runs;
  }

  /**
   * Return a run's trace, as far as it is known.
   * @param {number} run
   */
  trace(run) {
    if (!this._traces.has(run)) this._traces.set(run, this._createTrace(run));
    return this._traces.get(run);
  }

  /**
   * Show another run, with the same settings, and at the same moment if it has got that far.
   * @param {number} run
   * @param {object} [position]
   * @param {number} [position.time]
   * @param {number} [position.count] How many events have happened at that time.
   * @param {boolean} [position.toEnd] Whether to go to the run's end instead.
   */
  show(run, { time = this.player.time, count, toEnd = false } = {}) {
    if (run === this.current && !toEnd) return;
    const activeElement = focusedElement(this.root);
    const hadFocus = this.root.contains(activeElement);
    // An event count means the same in the other run only among the events that both share.
    const sharedCount = run === this.current ? 0 : this._sharedCount(this.current, run);
    if (sharedCount > 0 && this.player.count <= sharedCount) count ??= this.player.count;

    const { speed, paceFactor, selected, unit } = this.player;
    const views = this.player.frame.names;
    this.player.dispose();
    const player = this._openPlayer(run, { speed, paceFactor, views });
    player.unit = unit;
    player.select(selected);
    if (toEnd) player.goNow();
    else player.seek(time, count);

    this.compare(this.compared === run ? null : this.compared);
    if (hadFocus) this._restoreFocus(activeElement);
  }

  /**
   * Show a second run beside the current one.
   * @param {number | null} run Null ends the comparison.
   */
  compare(run) {
    this.compared = run;
    if (run === null) {
      this.player.compare(null);
      return;
    }
    this._fetchEvents(run);
    const otherTrace = this.trace(run);
    this.player.compare(otherTrace, {
      name: this._heading(run),
      own: this._heading(this.current),
      shared: Math.min(
        this._sharedCount(this.current, run),
        otherTrace.length,
        this.player.trace.length,
      ),
    });
  }

  /**
   * Create the player for a run.
   * @param {number} run
   * @param {PlayerOptions} options
   * @returns {Player}
   */
  _openPlayer(run, options) {
    this._onRunHidden(this.current);
    this.current = run;
    this.player = this._createPlayer(this.trace(run), {
      run,
      session: this,
      bookmarks: this.bookmarks,
      ...this._playerOptions(run),
      ...options,
    });
    return this.player;
  }

  /**
   * Give the focus to the new player: to its run's button, if a run's button had the focus before.
   * @param {HTMLElement} previousFocus
   */
  _restoreFocus(previousFocus) {
    this.player.draw(true); // This creates the buttons.
    /** @type {HTMLElement | null} */
    const runButton = this.root.querySelector(`[data-run="${this.current}"]`);
    const target = runButton && previousFocus.hasAttribute("data-run")
      ? runButton
      : this.player.root;
    target.focus({ preventScroll: true });
  }

  /** @param {number} run */
  _heading(run) {
    return run === 0 ? "the first run" : `run ${run}: ${this.runs[run].what}`;
  }

  /**
   * Return how many events two runs share, by way of their closest common ancestor.
   * @param {number} run
   * @param {number} otherRun
   */
  _sharedCount(run, otherRun) {
    const ancestors = this._ancestors(run);
    for (const [ancestor, sharedCount] of this._ancestors(otherRun)) {
      if (ancestors.has(ancestor)) return Math.min(sharedCount, ancestors.get(ancestor));
    }
    return 0;
  }

  /**
   * Return a run and its ancestors, closest first, with how many events each shares with it.
   * @param {number} run
   * @returns {Map<number, number>}
   */
  _ancestors(run) {
    const ancestors = new Map();
    let sharedCount = Infinity;
    for (let ancestor = run; ancestor !== null; ancestor = this.runs[ancestor].parent) {
      ancestors.set(ancestor, sharedCount);
      sharedCount = Math.min(sharedCount, this.runs[ancestor].count);
    }
    return ancestors;
  }

  /* --- For subclasses to override --- */

  /**
   * @param {Trace} trace
   * @param {PlayerOptions} options
   */
  _createPlayer(trace, options) {
    return new Player(this.root, trace, options);
  }

  /** Called when the player has drawn its whole page. */
  onDrawn() {}

  /**
   * Create a run's trace, with the events that are known so far.
   * @param {number} _run
   * @returns {Trace}
   */
  _createTrace(_run) {
    throw new Error("a subclass of RunTree must implement this method");
  }

  /**
   * Return additional options for a run's player.
   * @param {number} _run
   * @returns {PlayerOptions}
   */
  _playerOptions(_run) {
    return {};
  }

  /**
   * Called when a run is no longer the current one.
   * @param {number} _run
   */
  _onRunHidden(_run) {}

  /**
   * Called when all events of a run are needed for a comparison.
   * @param {number} _run
   */
  _fetchEvents(_run) {}
}
