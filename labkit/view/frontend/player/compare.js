/* Shows a second run beside the player's own, on one time cursor, and says where they diverge. */
import { findMarked } from "./banner.js";
import { button, html, setChildren } from "../base/dom.js";
import { TIME_EPSILON } from "../base/numbers.js";
import { LOSS_FADE_SECONDS, NOTE_SECONDS, scene } from "../data/scene.js";
import { describeEvent, formatSeconds } from "../base/words.js";

/** @import { Player } from "./player.js" */
/** @import { Trace } from "../data/trace.js" */
/** @import { Emphasis, Scene, Selection } from "../types.d.ts" */

/** For these kinds of events, `describeEvent` does not name the node. */
const KINDS_WITHOUT_SUBJECT = new Set(["send", "note", "disk", "state"]);
const SCALAR_COLUMNS = /** @type {const} */ (["time", "kind", "node", "peer", "id"]);

export class Comparison {
  /** @type {Trace | null} The second run, or null if there is no comparison. */
  other = null;
  /** The line that says where the runs diverge. */
  element = html("div", { class: "lk-versus", role: "status", hidden: true });

  /** How many events the runs are known to share. */
  _sharedCount = 0;
  /** The seq of the first event in which the runs differ. */
  _firstDifference = 0;
  /** The lengths of the two traces when `_firstDifference` was computed. */
  _lengthsKey = "";

  /** @param {Player} player */
  constructor(player) {
    this._player = player;
  }

  /**
   * Begin or end a comparison.
   * @param {Trace | null} other Null ends it.
   * @param {object} [details]
   * @param {string} [details.name] The heading of the other run.
   * @param {string} [details.own] The heading of the player's run.
   * @param {number} [details.shared] How many events the runs are known to share.
   */
  setOther(other, { name = "the other run", own = "this run", shared = 0 } = {}) {
    this.other = other;
    this._sharedCount = shared;
    this._lengthsKey = "";
    this.element.hidden = !other;
    this._player.frame.compare(other, { own, name }, (seq) => this._goToEventOfOther(seq));
  }

  /**
   * Return what to draw of the other run at the cursor, or null if there is no comparison.
   * @param {Emphasis} emphasis The emphasis of the player's own run.
   * @returns {{scene: Scene, emphasis: Emphasis, over: boolean} | null} `over` is true if the
   *   other run ends before the cursor.
   */
  otherRunAtCursor(emphasis) {
    const { other } = this;
    if (!other) return null;
    this._updateFirstDifference();

    const { time, count, rate } = this._player;
    const otherScene = scene(other, Math.min(time, other.now), {
      count: count < this._firstDifference ? count : other.countAt(time),
      fade: LOSS_FADE_SECONDS * rate,
      noted: NOTE_SECONDS * rate,
    });
    return {
      scene: otherScene,
      over: time > other.now + TIME_EPSILON,
      emphasis: {
        ...emphasis,
        selected: this._existsInBothRuns(emphasis.selected) ? emphasis.selected : null,
        pending: new Map(),
        partitionSide: new Set(),
        marked: findMarked(other, otherScene),
        film: other.film,
        caption: other.film.captions[other.film.indexAt(time)],
        causes: [],
      },
    };
  }

  /** @param {Selection | null} selection */
  _existsInBothRuns(selection) {
    if (selection?.type === "message") return Number(selection.id) < this._firstDifference;
    return selection?.type === "node";
  }

  _updateFirstDifference() {
    const { trace } = this._player;
    const key = `${trace.length} ${this.other.length}`;
    if (key === this._lengthsKey) return;
    this._lengthsKey = key;
    this._firstDifference = firstDifference(trace, this.other, this._sharedCount);

    const endButton = button({
      text: "End comparison",
      title: "Show only one run",
      kind: "lk-tiny",
      onclick: () => this._player.compare(null),
    });
    setChildren(this.element, this._describeDifference(), endButton);
  }

  _describeDifference() {
    const { trace } = this._player;
    const { other } = this;
    const seq = this._firstDifference;
    if (seq >= trace.length && seq >= other.length) {
      return [html("b", {}, "No difference"), html("span", {}, "both runs are the same so far")];
    }
    const time = Math.min(trace.time[seq] ?? Infinity, other.time[seq] ?? Infinity);
    return [
      html("b", {}, `The runs differ from event ${seq + 1} on, at ${formatSeconds(time)}`),
      html(
        "span",
        {},
        `left: ${describeEventWithNode(trace, seq)} · right: ${describeEventWithNode(other, seq)}`,
      ),
      button({
        text: "Show",
        title: "Go to the first difference",
        kind: "lk-tiny",
        onclick: () => this._goToFirstDifference(),
      }),
    ];
  }

  /** Go to the earlier of the two differing events. One run may have ended before it. */
  _goToFirstDifference() {
    const { trace } = this._player;
    const seq = this._firstDifference;
    const isThisRunEarlier = seq < trace.length &&
      trace.time[seq] <= (this.other.time[seq] ?? Infinity);
    if (isThisRunEarlier) this._player.goTo(seq);
    else this._goToEventOfOther(seq);
  }

  /** @param {number} seq */
  _goToEventOfOther(seq) {
    this._player.pause();
    this._player.seek(Math.min(this.other.time[seq], this._player.trace.now));
  }
}

/**
 * Return the seq of the first event in which two runs differ, or else the shorter run's length.
 * @param {Trace} left
 * @param {Trace} right
 * @param {number} sharedCount How many events they are known to share.
 */
function firstDifference(left, right, sharedCount) {
  const length = Math.min(left.length, right.length);
  for (let seq = sharedCount; seq < length; seq += 1) {
    if (!isSameEvent(left, right, seq)) return seq;
  }
  return length;
}

/**
 * @param {Trace} left
 * @param {Trace} right
 * @param {number} seq
 */
function isSameEvent(left, right, seq) {
  for (const column of SCALAR_COLUMNS) {
    if ((left[column][seq] ?? null) !== (right[column][seq] ?? null)) return false;
  }
  return left.data[seq] === right.data[seq] ||
    JSON.stringify(left.data[seq]) === JSON.stringify(right.data[seq]);
}

/**
 * Describe an event with its node and its time, or say that the run has ended before it.
 * @param {Trace} trace
 * @param {number} seq
 */
function describeEventWithNode(trace, seq) {
  if (seq >= trace.length) return `the run ends at ${formatSeconds(trace.now)}`;
  const kind = trace.kind[seq];
  const subject = KINDS_WITHOUT_SUBJECT.has(kind) ? `${trace.node[seq]} ` : "";
  return `${subject}${describeEvent(trace, seq) || kind}, at ${formatSeconds(trace.time[seq])}`;
}
