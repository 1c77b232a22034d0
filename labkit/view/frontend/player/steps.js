/*
 * The player has three layers, each a subclass of the one before. Steps (this file) moves the
 * cursor in jumps, Playback moves it continuously, and Player draws the page.
 */
import { eventOfCaption, timeInFilm } from "../data/causes.js";
import { eventTime, isGap } from "../data/film.js";
import { TIME_EPSILON } from "../base/numbers.js";
import { describeUnit, findStop } from "./stepper.js";
import { describeStep, formatPhrase, formatSeconds } from "../base/words.js";

/** @import { Bookmarks } from "./bookmarks.js" */
/** @import { KernelPort } from "../live/port.js" */
/** @import { Trace } from "../data/trace.js" */
/** @import { Direction, Selection, Unit } from "../types.d.ts" */

// A step beyond the end of a live run advances the cluster until the step has happened. Attempt n
// advances it by n * ADVANCE_INCREMENT_SECONDS, so the search gives up after 6.5 virtual seconds.
const ADVANCE_INCREMENT_SECONDS = 0.02;
const MAX_ADVANCE_ATTEMPTS = 25;

export class Steps {
  /** The cursor's virtual time. */
  time = 0;
  /** How many events have happened at the cursor. */
  count = 0;
  /** @type {Unit} What the arrow keys step by. */
  unit = { kind: "event" };
  /** @type {Bookmarks} Set by Player. */
  bookmarks;
  /** How often the cluster has been advanced for the current step. 0 if no step is waiting. */
  _advanceAttempts = 0;
  /** @type {Unit | null} The unit of the waiting step, or null if any event will do. */
  _awaitedUnit = null;

  /**
   * @param {Trace} trace
   * @param {KernelPort | null} port The connection to a live cluster. A recording has none.
   */
  constructor(trace, port) {
    this.trace = trace;
    this.port = port;
  }

  // The subclasses implement the next six methods.

  pause() {}

  refresh() {}

  goNow() {}

  /** @param {string} _text */
  announce(_text) {}

  /**
   * @param {number} _time
   * @param {number} [_count]
   */
  seek(_time, _count) {}

  /** @param {Selection | null} _selected */
  select(_selected) {}

  /**
   * Pause at the end of the step that contains an event. If the kernel has not sent that event yet,
   * pause at the last one that it has sent.
   * @param {number} seq
   */
  goTo(seq) {
    if (!this.trace.length) return;
    const knownSeq = Math.min(seq, this.trace.length - 1);
    this.pause();
    this.seek(timeInFilm(this.trace, knownSeq), this.trace.stepEnd(knownSeq));
  }

  /**
   * Take one step of the current unit.
   * @param {Direction} direction
   */
  step(direction) {
    this.stepOnce(this.unit, direction);
  }

  /**
   * Choose what the arrow keys step by, and take a step if a direction is given.
   * @param {Unit} unit
   * @param {Direction} [direction]
   */
  stepBy(unit, direction) {
    this.unit = unit;
    this.refresh();
    if (direction) this.step(direction);
    else this.announce(`Stepping by ${describeUnit(unit)}`);
  }

  /**
   * Take one step of any unit, without making it the current one.
   * @param {Unit} unit
   * @param {Direction} direction
   */
  stepOnce(unit, direction) {
    this.pause();
    if (unit.kind === "event") this._stepByEvent(direction);
    else if (unit.kind === "bookmark") this.bookmarks.step(direction);
    else if (unit.kind === "violation") this._stepByViolation(unit, direction);
    else this._stepByMessageOrChange(unit, direction);
  }

  /**
   * Jump to the nearest event that has a caption or a mark.
   * @param {Direction} direction
   */
  jump(direction) {
    const stops = this._notableEvents();
    const stop = direction > 0
      ? stops.find(({ time }) => time > this.time + TIME_EPSILON)
      : stops.findLast(({ time }) => time < this.time - TIME_EPSILON);
    if (!stop) {
      this.announce(direction > 0 ? "Nothing more to jump to" : "Nothing earlier to jump to");
      if (direction > 0) this.goNow();
      return;
    }
    this.pause();
    this.seek(Math.max(stop.time, this.trace.time[stop.seq]), this.trace.stepEnd(stop.seq));
    this.announce(stop.text);
  }

  /**
   * Call this when the trace has grown. If a step is waiting for the cluster, this completes it,
   * advances the cluster further, or gives up.
   * @param {number} previousLength The trace's length before it grew.
   */
  resumeWaitingStep(previousLength) {
    if (!this._advanceAttempts) return;
    const { trace } = this;
    const unit = this._awaitedUnit;

    if (unit && findStop(trace, unit, previousLength, 1) >= 0) {
      this._stopWaiting();
      this._seekCount(previousLength);
      this.stepOnce(unit, 1);
    } else if (!unit && trace.length > previousLength) {
      this._stopWaiting();
      this.stepOnce({ kind: "event" }, 1);
    } else if (this._advanceAttempts < MAX_ADVANCE_ATTEMPTS) {
      this._advanceCluster();
    } else {
      const outcome = unit ? `without: ${describeUnit(unit)}` : "and nothing happened";
      this.announce(`The cluster ran until ${formatSeconds(trace.now)} ${outcome}`);
      this._stopWaiting();
      this.goNow();
    }
  }

  /** @param {Direction} direction */
  _stepByEvent(direction) {
    const count = this.trace.stepFrom(this.count, direction);
    const isBeyondEnd = count === this.count && direction > 0;
    if (isBeyondEnd && this.port) {
      this._advanceAttempts = 0;
      this._advanceCluster();
      return;
    }
    if (isBeyondEnd) this.seek(this.trace.now, count);
    else this._seekCount(count);
    this._announceStep();
  }

  /**
   * @param {Unit} unit
   * @param {Direction} direction
   */
  _stepByViolation(unit, direction) {
    const [stepStart] = this.trace.stepAt(this.count);
    const seqs = this.trace.marks.map((mark) => mark.seq).sort((a, b) => a - b);
    const target = direction > 0
      ? seqs.find((seq) => seq >= this.count)
      : seqs.findLast((seq) => seq < stepStart);
    if (target === undefined) {
      this._announceNoStop(unit, direction);
      return;
    }
    this._awaitedUnit = null;
    this.goTo(target);
    this.announce(this.trace.marks.find((mark) => mark.seq === target).label);
  }

  /**
   * @param {Unit} unit
   * @param {Direction} direction
   */
  _stepByMessageOrChange(unit, direction) {
    const seq = findStop(this.trace, unit, this.count, direction);
    if (seq >= 0) {
      this._awaitedUnit = null;
      this.goTo(seq);
      if (unit.kind === "message") this.select({ type: "message", id: this.trace.sendFor(seq) });
      this._announceStep();
    } else if (direction > 0 && this.port && !this._awaitedUnit) {
      this.goNow();
      this._awaitedUnit = unit;
      this._advanceAttempts = 0;
      this._advanceCluster();
    } else {
      this._announceNoStop(unit, direction);
    }
  }

  /** Return the events that have a caption or a mark, in order. */
  _notableEvents() {
    const { trace } = this;
    const captionedEvents = trace.film.captions
      .filter((caption) => !isGap(caption))
      .map((caption) => ({
        seq: eventOfCaption(trace, caption),
        time: eventTime(caption),
        text: formatPhrase(caption.words),
      }));
    const markedEvents = trace.marks.map(({ seq, time, label }) => ({ seq, time, text: label }));
    return [...captionedEvents, ...markedEvents]
      .filter(({ seq }) => seq >= 0 && seq < trace.length)
      .sort((a, b) => a.seq - b.seq || a.time - b.time);
  }

  /**
   * Move the cursor to just after the first `count` events.
   * @param {number} count
   */
  _seekCount(count) {
    this.seek(count ? this.trace.time[count - 1] : 0, count);
  }

  _advanceCluster() {
    this._advanceAttempts += 1;
    this.port.advance(this.trace.now + ADVANCE_INCREMENT_SECONDS * this._advanceAttempts);
  }

  _stopWaiting() {
    this._advanceAttempts = 0;
    this._awaitedUnit = null;
  }

  _announceStep() {
    this.announce(describeStep(this.trace, this.trace.stepAt(this.count)));
  }

  /**
   * @param {Unit} unit
   * @param {Direction} direction
   */
  _announceNoStop(unit, direction) {
    if (direction > 0 && this._awaitedUnit) return; // The cluster may still produce one.
    this.announce(`No ${direction > 0 ? "later" : "earlier"}: ${describeUnit(unit)}`);
  }
}
