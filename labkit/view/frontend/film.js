/* The story of a run: captions that tile it, each with its words and the real seconds that it takes on the screen.
   The director (labkit/view/director) writes them; here they are only played. */

/**
 * @typedef {object} Caption
 * @property {number} from  virtual seconds
 * @property {number} to
 * @property {number} seconds  real ones, at normal pace
 * @property {"step" | "loss" | "fault" | "violation" | "quiet" | "same"} kind
 * @property {any[]} words  a template and its values
 * @property {any[]} [why]
 * @property {number} [at]  when it happens, if not at `from`
 * @property {number} [lead]  those of its real seconds that pass before `at`
 * @property {boolean} [headline]  of a gap: the state changes so much that the previous caption no longer fits it
 * @property {string[]} [nodes]
 * @property {[number, string][]} [messages]  id of a message, and what it says
 * @property {Object<string, {from: string[], need: number, later?: [string, number][]}>} [votes]  later: who, and when
 * @property {number} weight
 * @property {any[]} [chapter]
 * @property {any[]} [title]
 */
/** @typedef {{kind: "log" | "queue" | "cells" | "fill" | "text", of: any, upto?: string, discarded?: string, open?: string,
 * keys?: boolean, has?: any, values?: any[]}} Carry */
/** @typedef {{from: number, to?: number, phrases: any[][]}} Outcome  the headline and the details of the last frame */
/** @typedef {{captions?: Caption[], carries?: Object<string, Carry>, problems?: string[], outcome?: Outcome | null,
 * watched?: Object<string, [number, string, string | null][]>}} Story  `watched`: by node, time, label and colour */
/** @typedef {{first: number, last: number, name: any[], from: number, to: number, start: number, seconds: number}}
 * Chapter */

/** Whether nothing new is told in a caption. @param {Caption | undefined} caption */
export const isGap = (caption) =>
  caption?.kind === "quiet" || (caption?.kind === "same" && caption.at === undefined);

/** The votes that have arrived by a time, for each node that collects them. @param {Caption | undefined} caption
 * @param {number} time @returns {Object<string, {from: string[], need: number}>} */
export function votesAt(caption, time) {
  const all = Object.entries(caption?.votes ?? {});
  return Object.fromEntries(all.map(([id, { from, need, later = [] }]) => {
    const come = later.filter(([, at]) => at <= time).map(([one]) => one);
    return [id, { from: [...from, ...come], need }];
  }));
}

const CRUISE = 0.25; /* virtual seconds in a real one, while a running cluster does nothing new */

export class Film {
  /** @param {Story} [story] */
  constructor({ captions = [], carries = {}, problems = [], outcome = null, watched } = {}) {
    this.outcome = outcome;
    this.watched = watched;
    this.captions = captions;
    this.carries = carries;
    this.problems = problems;
    this.rolling = false; /* the run goes on, so its last caption is not over */
    this.version = 0; /* differs when the captions do */
    this._sum(0);
  }

  /** Whether the run goes on: then the last caption is not over, and must not be rushed through. @param {boolean}
   * rolling */
  roll(rolling) {
    if (rolling === this.rolling) return;
    this.rolling = rolling;
    this._sum(Math.max(0, this.captions.length - 1));
  }

  /** What a running cluster tells: captions from `start` on take the place of those that were there.
   * @param {Story & {start: number}} more */
  take({ start, captions, carries, problems = [], outcome = null, watched }) {
    this.outcome = outcome;
    this.watched = watched;
    this.captions = [...this.captions.slice(0, start), ...captions];
    this.carries = carries;
    this.problems = problems;
    this._sum(Math.max(0, start - 1));
  }

  /** @param {number} first  the first caption that has changed */
  _sum(first) {
    this.version += 1;
    /** @type {Map<number, string>} id of a message -> what it says, for its whole flight */
    this.labels = new Map(this.captions.flatMap(({ messages = [] }) => messages));
    this.starts = (this.starts ?? []).slice(0, first);
    let sum = first ? this.starts[first - 1] + this.secondsOf(first - 1) : 0;
    for (let i = first; i < this.captions.length; i += 1) {
      this.starts.push(sum);
      sum += this.secondsOf(i);
    }
  }

  /** @param {number} index */
  secondsOf(index) {
    const { from, to, seconds, kind } = this.captions[index];
    const open = this.rolling && index === this.captions.length - 1 &&
      (kind === "quiet" || kind === "same");
    return open ? Math.max(seconds, (to - from) / CRUISE) : seconds;
  }

  /** The virtual time at which it begins. */
  get start() {
    return this.captions[0]?.from ?? 0;
  }

  /** The outcome, if it is shown at a time. @param {number} time */
  outcomeAt(time) {
    const { outcome } = this;
    return outcome && time >= outcome.from - 1e-9 && time <= (outcome.to ?? Infinity) + 1e-9
      ? outcome
      : null;
  }

  /** The caption whose words match the picture at a time: the latest one whose event has happened. @param {number}
   * time @returns {Caption | undefined} */
  toldAt(time) {
    const told = (caption) =>
      caption.headline || (!isGap(caption) && (caption.at ?? caption.from) <= time + 1e-9);
    return this.captions.slice(0, this.indexAt(time) + 1).findLast(told);
  }

  /** A caption's two stretches of even speed, before and after its event. @param {number} index
   * @returns {[number[], number[]]} their bounds in virtual seconds, and in real ones from the film's start */
  _stretches(index) {
    const { from, to, at, lead } = this.captions[index];
    const [start, end] = [this.starts[index], this.starts[index] + this.secondsOf(index)];
    return lead
      ? [[from, Math.min(at, to), to], [start, start + lead, end]]
      : [[from, to], [start, end]];
  }

  /** Real seconds of the whole. */
  get seconds() {
    const last = this.captions.length - 1;
    return last < 0 ? 0 : this.starts[last] + this.secondsOf(last);
  }

  /** The caption at a virtual time; -1 if there is none. @param {number} time */
  indexAt(time) {
    return before(
      this.captions,
      time + 1e-9,
      (caption) => caption.from,
    ); /* a recording rounds the times of events */
  }

  /** @param {number} time  virtual seconds @returns {number} real seconds from the film's start */
  position(time) {
    const index = this.indexAt(time);
    if (index < 0) return 0;
    const [times, positions] = this._stretches(index);
    return interpolate(time, times, positions);
  }

  /** @param {number} position  real seconds from the film's start @returns {number} virtual seconds */
  timeAt(position) {
    const index = before(this.starts, position, Number);
    if (index < 0) return 0;
    const [times, positions] = this._stretches(index);
    return interpolate(position, positions, times);
  }

  /** Virtual seconds in a real one. @param {number} time */
  rate(time) {
    const caption = this.captions[this.indexAt(time)];
    return caption ? (caption.to - caption.from) / caption.seconds : CRUISE;
  }

  /** Whether something is told between two moments that the first does not show yet. @param {number} from @param
   * {number} to */
  tellsBetween(from, to) {
    return this.captions.slice(this.indexAt(from) + 1).some((caption) =>
      !isGap(caption) && (caption.at ?? caption.from) <= to
    );
  }

  /** The chapters, each named as it is known at a time. @param {number} [time] @returns {Chapter[]} */
  chapters(time = Infinity) {
    /** @type {Chapter[]} */
    const all = [];
    this.captions.forEach((caption, i) => {
      if (caption.chapter || !all.length) {
        all.push({
          first: i,
          last: i,
          name: caption.chapter ?? caption.words,
          from: caption.from,
          to: caption.to,
          start: this.starts[i],
          seconds: 0,
        });
      }
      const chapter = all[all.length - 1];
      if (caption.title && (caption.at ?? caption.from) <= time) chapter.name = caption.title;
      chapter.last = i;
      chapter.to = caption.to;
      chapter.seconds += this.secondsOf(i);
    });
    return all;
  }
}

/** A piecewise linear function, constant outside its points. @param {number} x @param {number[]} xs @param {number[]}
 * ys */
function interpolate(x, xs, ys) {
  const i = Math.min(before(xs, x, Number), xs.length - 2);
  const part = xs[i + 1] > xs[i] ? (x - xs[i]) / (xs[i + 1] - xs[i]) : 0;
  return ys[i] + (ys[i + 1] - ys[i]) * Math.min(1, Math.max(0, part));
}

/** The last index whose value is not above a bound; 0 at least, and -1 of an empty list.
 * @template T @param {T[]} list @param {number} bound @param {(one: T) => number} key */
function before(list, bound, key) {
  let low = 0;
  let high = list.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (key(list[middle]) <= bound) low = middle + 1;
    else high = middle;
  }
  return Math.max(low, Math.min(1, list.length)) - 1;
}
