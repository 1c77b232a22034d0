/* The story of a run: beats that tile it, each with its words and the real seconds that it takes on the screen.
   The director (labkit/view/director) writes them; here they are only played. */

/**
 * @typedef {object} Beat
 * @property {number} from  virtual seconds
 * @property {number} to
 * @property {number} seconds  real ones, at normal pace
 * @property {"step" | "fault" | "violation" | "quiet" | "same"} kind
 * @property {any[]} words  a template and its values
 * @property {any[]} [why]
 * @property {number} [at]  when it happens, if not at `from`
 * @property {string[]} [nodes]
 * @property {[number, string][]} [messages]  id of a message, and what it says
 * @property {Object<string, {from: string[], need: number, later?: [string, number][]}>} [votes]  later: who, and when
 * @property {number} weight
 * @property {any[]} [chapter]
 * @property {any[]} [title]
 */
/** @typedef {{kind: "log" | "queue" | "cells" | "fill" | "text", of: any, upto?: string, discarded?: string, open?: string,
 * keys?: boolean, has?: any}} Carry */
/** @typedef {{first: number, last: number, name: any[], from: number, to: number, start: number, seconds: number}}
 * Chapter */

/** Whether nothing new is told in a beat. @param {Beat | undefined} beat */
export const isGap = (beat) => beat?.kind === "quiet" || (beat?.kind === "same" && beat.at === undefined);

/** The votes that have arrived by a time, for each node that collects them. @param {Beat | undefined} beat
 * @param {number} time @returns {Object<string, {from: string[], need: number}>} */
export function votesAt(beat, time) {
  const all = Object.entries(beat?.votes ?? {});
  return Object.fromEntries(all.map(([id, { from, need, later = [] }]) => {
    const come = later.filter(([, at]) => at <= time).map(([one]) => one);
    return [id, { from: [...from, ...come], need }];
  }));
}

const CRUISE = 0.25; /* virtual seconds in a real one, while a running cluster does nothing new */

export class Film {
  /** @param {{beats?: Beat[], carries?: Object<string, Carry>}} [story] */
  constructor({ beats = [], carries = {} } = {}) {
    this.beats = beats;
    this.carries = carries;
    this.rolling = false; /* the run goes on, so its last beat is not over */
    this.version = 0; /* differs when the beats do */
    this._sum(0);
  }

  /** Whether the run goes on: then the last beat is not over, and must not be rushed through. @param {boolean}
   * rolling */
  roll(rolling) {
    if (rolling === this.rolling) return;
    this.rolling = rolling;
    this._sum(Math.max(0, this.beats.length - 1));
  }

  /** What a running cluster tells: beats from `start` on take the place of those that were there.
   * @param {{start: number, beats: Beat[], carries: Object<string, Carry>}} more */
  take({ start, beats, carries }) {
    this.beats = [...this.beats.slice(0, start), ...beats];
    this.carries = carries;
    this._sum(Math.max(0, start - 1));
  }

  /** @param {number} first  the first beat that has changed */
  _sum(first) {
    this.version += 1;
    /** @type {Map<number, string>} id of a message -> what it says, for its whole flight */
    this.labels = new Map(this.beats.flatMap(({ messages = [] }) => messages));
    this.starts = (this.starts ?? []).slice(0, first);
    let sum = first ? this.starts[first - 1] + this.secondsOf(first - 1) : 0;
    for (let i = first; i < this.beats.length; i += 1) {
      this.starts.push(sum);
      sum += this.secondsOf(i);
    }
  }

  /** @param {number} index */
  secondsOf(index) {
    const { from, to, seconds, kind } = this.beats[index];
    const open = this.rolling && index === this.beats.length - 1 && (kind === "quiet" || kind === "same");
    return open ? Math.max(seconds, (to - from) / CRUISE) : seconds;
  }

  /** Real seconds of the whole. */
  get seconds() {
    const last = this.beats.length - 1;
    return last < 0 ? 0 : this.starts[last] + this.secondsOf(last);
  }

  /** The beat at a virtual time; -1 if there is none. @param {number} time */
  indexAt(time) {
    return before(this.beats, time + 1e-9, (beat) => beat.from); /* a recording rounds the times of events */
  }

  /** @param {number} time  virtual seconds @returns {number} real seconds from the film's start */
  position(time) {
    const index = this.indexAt(time);
    if (index < 0) return 0;
    const { from, to } = this.beats[index];
    return this.starts[index] + this.secondsOf(index) * (to > from ? Math.min(1, (time - from) / (to - from)) : 0);
  }

  /** @param {number} position  real seconds from the film's start @returns {number} virtual seconds */
  timeAt(position) {
    const index = before(this.starts, position, Number);
    if (index < 0) return 0;
    const { from, to } = this.beats[index];
    return from + (to - from) * Math.min(1, (position - this.starts[index]) / Math.max(this.secondsOf(index), 1e-9));
  }

  /** Virtual seconds in a real one. @param {number} time */
  rate(time) {
    const beat = this.beats[this.indexAt(time)];
    return beat ? (beat.to - beat.from) / beat.seconds : CRUISE;
  }

  /** Whether something is told between two moments that the first does not show yet. @param {number} from @param
   * {number} to */
  tellsBetween(from, to) {
    return this.beats.slice(this.indexAt(from) + 1).some((beat) => !isGap(beat) && (beat.at ?? beat.from) <= to);
  }

  /** The chapters, each named as it is known at a time. @param {number} [time] @returns {Chapter[]} */
  chapters(time = Infinity) {
    /** @type {Chapter[]} */
    const all = [];
    this.beats.forEach((beat, i) => {
      if (beat.chapter || !all.length) {
        all.push({
          first: i,
          last: i,
          name: beat.chapter ?? beat.words,
          from: beat.from,
          to: beat.to,
          start: this.starts[i],
          seconds: 0,
        });
      }
      const chapter = all[all.length - 1];
      if (beat.title && (beat.at ?? beat.from) <= time) chapter.name = beat.title;
      chapter.last = i;
      chapter.to = beat.to;
      chapter.seconds += this.secondsOf(i);
    });
    return all;
  }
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
