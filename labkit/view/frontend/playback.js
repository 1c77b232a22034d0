/* The time cursor: where it stands, how it goes on, and when the cluster is asked to run on. */
import { isGap } from "./film.js";
import { Steps } from "./steps.js";

const LEAD =
  0.12; /* virtual seconds that a running cluster is ahead of the picture, so that the film knows what comes */
const HURRY =
  5; /* how much faster it goes while something that was asked for is still to be shown */
const SLOW =
  0.4; /* the part of its time that the picture waits for the cluster before it says so */

/**
 * @typedef {object} Port  the way to a running cluster; a recording has none
 * @property {(to: number) => void} advance  asks for the run to go on to this virtual time
 * @property {number} run  which of the view's runs
 * @property {(action: string, args: any[], options: Object<string, any>) => void} fault
 * @property {() => void} settled  play has paused or ended, or a fault was done while paused
 * @property {string} faults  everything done by hand, as Python
 * @property {number} faultCount
 */

export class Playback extends Steps {
  /** @param {import("./trace.js").Trace} trace @param {Port | null} port @param {number | null} speed of even time;
   * null: the film's own pace */
  constructor(trace, port, speed) {
    super(trace, port);
    this.film = trace.film;
    this.speed = speed;
    this.paceFactor = 1; /* how much faster than its own pace the film goes */
    this.playing = false;
    this.asking = false;
    this.seen = 0; /* how far the run has been shown */
    /** @type {number | undefined} how far time has flowed: further than the cursor, where nothing shall move */ this
      .flow = undefined;
    /** @type {number | undefined} the same in real seconds of the film */ this.position =
      undefined;
    this.waited = this.supply = this.supplied = 0; /* see _measure */
    this.waiting = false;
    this.reducedMotion = false;
    this.disposed = false;
    /** @type {import("./pending.js").Pending} */ this.pending = undefined;
  }

  get atNow() {
    return this.count >= this.trace.length && this.time >= this.trace.now - 1e-9;
  }

  /** Virtual seconds in a real one, here. */
  get rate() {
    return this.speed ?? this.film.rate(this.time) * this.paceFactor;
  }

  /** Whether the cursor stands in the past, so that whatever is done begins another run. A running cluster is a
   * little ahead of
   * the picture. While it plays, what is done happens there, in a moment; who has paused means the moment that is
   * shown, and it is
   * past if something has happened since. */
  inPast() {
    if (this.atNow || this.asking) return false;
    return !this.pausedLive || this.film.tellsBetween(this.time, this.trace.now);
  }

  /** @param {number} time @param {number} [count] events that have happened, when the cursor stops within an instant
   * @override */
  seek(time, count) {
    const start = count
      ? 0
      : this.film.start; /* only a step to an event leads to what precedes the film */
    this.time = Math.min(Math.max(start, time), this.trace.now);
    this.count = (time < start ? undefined : count) ?? this.trace.countAt(this.time);
    this.flow = this.position = undefined;
    this.seen = Math.max(this.seen, this.time);
    this.pausedLive = false;
    this.refresh();
  }

  /** @override */
  goNow() {
    this.seek(this.trace.now, this.trace.length);
  }

  play() {
    if (this.playing || this.disposed) return;
    const outcome = this.film.outcomeAt(this.time);
    if (this.port ? outcome && outcome.to === undefined : this.atNow) this.seek(0, 0);
    this.say(null);
    this._start(Boolean(this.port));
  }

  /** Plays what was recorded, and asks for no more. */
  follow() {
    if (this.playing || this.disposed) return;
    if (this.reducedMotion) this.goNow();
    else this._start(false);
  }

  /** @param {boolean} asking */
  _start(asking) {
    this.playing = true;
    this.asking = asking;
    this.waited = this.supply = 0;
    this.supplied = this.trace.now;
    this.stamp = undefined;
    this.film.roll(this.asking);
    this.ask();
    this.refresh();
  }

  /** @override */
  pause() {
    if (!this.playing) return;
    this.pausedLive = this.asking;
    this.playing = false;
    this.asking = false;
    this.port?.settled();
    this.refresh();
  }

  toggle() {
    if (this.playing) this.pause();
    else this.play();
  }

  /** @param {number | null} speed  of even time; null: the film's own pace @param {number} [paceFactor] */
  setPace(speed, paceFactor = 1) {
    this.speed = speed;
    this.paceFactor = paceFactor;
    this.refresh();
  }

  get lead() {
    return Math.max(LEAD, 0.25 * this.rate);
  }

  ask() {
    if (!this.playing || !this.asking) return;
    if (this.trace.now - this.time < this.lead) this.port.advance(this.time + this.lead * 1.5);
  }

  /** @param {number} elapsed real seconds */
  _go(elapsed) {
    this.film.roll(this.asking);
    const { film, trace } = this;
    const flow = this._flow(elapsed * (this.pending.size ? HURRY : 1));
    const wanted = this.waiting
      ? Math.min(flow, (this.flow ?? this.time) + elapsed * this.supply)
      : flow; /* no jumps */
    this.flow = Math.min(wanted, trace.now);
    const time = this.reducedMotion ? this._stop(this.flow) : this.flow;
    this._measure(this.asking && wanted >= trace.now - elapsed * this.supply, elapsed);
    const end = film.outcome && this.time < film.outcome.from ? film.outcome.from : Infinity;
    if (this.port && this.flow >= end) {
      this.seek(end);
      this.pause();
      return;
    }
    this.time = Math.max(this.time, time);
    this.count = trace.countAt(this.time);
    this.seen = Math.max(this.seen, this.time);
    this.ask();
    if (this.flow >= trace.now - 1e-9 && !this.asking) {
      this.goNow();
      this.pause();
    }
    if (this.version !== film.version) this.position = undefined;
  }

  /** How far time flows. A caption may take real time and no virtual time, so it is the film's position that goes on.
   * @param {number} elapsed real seconds @returns {number} virtual seconds */
  _flow(elapsed) {
    const { film } = this;
    const from = this.flow ?? this.time;
    if (this.speed !== null && !this.reducedMotion) return from + elapsed * this.speed;
    if (this.position === undefined || this.version !== film.version) {
      this.position = film.position(from);
    }
    this.version = film.version;
    this.position += elapsed * this.paceFactor;
    return this.position >= film.seconds
      ? Math.max(from, this.trace.now)
      : film.timeAt(this.position);
  }

  /** Where nothing shall move, the picture stands still at one thing that happens after the other. @param {number}
   * time */
  _stop(time) {
    const moments = this.film.captions.filter((caption) => !isGap(caption)).map(({ at, from }) =>
      at ?? from
    );
    return moments.findLast((moment) => moment <= time) ?? 0;
  }

  /** Measures how much time the cluster gives, and whether the picture has to wait for it.
   * @param {boolean} waits @param {number} elapsed real seconds */
  _measure(waits, elapsed) {
    const part = Math.min(1, elapsed); /* the last second counts */
    this.waited += (Number(waits) - this.waited) * part;
    this.supply +=
      (Math.max(0, this.trace.now - this.supplied) / Math.max(elapsed, 1e-3) - this.supply) * part;
    this.supplied = this.trace.now;
    this.waiting = this.waited > (this.waiting ? SLOW / 4 : SLOW);
  }

  /** @param {string | null} _text */
  say(_text) {}
}
