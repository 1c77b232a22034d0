/*
 * The live view of a challenge. Every move goes to the kernel with the moment on screen, and the
 * kernel answers with a new run that replaces the old one. Its Python side is
 * labkit/course/notebook/challenge_view.py.
 */
import { ChallengePanel } from "./challenge_panel.js";
import { focusedElement } from "../base/dom.js";
import { MESSAGE_ACTIONS } from "../base/kinds.js";
import { clamp, TIME_EPSILON } from "../base/numbers.js";
import { Player } from "../player/player.js";
import { Session } from "./session.js";
import { Trace } from "../data/trace.js";

/** @import { Action } from "../base/kinds.js" */
/** @import { PlayerOptions } from "../player/player.js" */
/** @import { AttemptMessage, ChallengeOffer, EventsMessage, KernelMessage } from "../types.d.ts" */
/** @import { LiveModel, Reading, Selection, Value, Values } from "../types.d.ts" */

// A run with more events than this takes noticeable time to replay. While it plays at a constant
// speed, a move therefore takes effect at the kernel's present, if that is close to the picture.
const MAX_EVENTS_REPLAYED_AT_ONCE = 5000;
const UNNOTICED_LEAD_SECONDS = 0.5;

/** "Show me" stands still for each remark: a moment to notice it, and 200 words a minute. */
const REMARK_SECONDS = 0.6;
const REMARK_SECONDS_PER_WORD = 0.3;

/**
 * @typedef {object} Request
 * @property {object} message What is sent to the kernel, apart from the moment on screen.
 * @property {boolean} thenPlay Whether the new run plays at once.
 */

class ChallengePlayer extends Player {
  /** Whether playback was paused only so that the learner can choose a move. */
  isHeld = false;
  /** How many remarks of "Show me" have been shown, and the real seconds left to read the last. */
  _remarkCount = 0;
  _readingSeconds = 0;

  get challenge() {
    return /** @type {ChallengeSession} */ (this.session);
  }

  /**
   * @param {Action | "advanced"} control
   * @override
   */
  offers(control) {
    if (control === "advanced") return false;
    return this.challenge.offer?.controls.includes(control) ?? false;
  }

  /** @override */
  get areMessagesTargets() {
    return [...MESSAGE_ACTIONS].some((control) => this.offers(control));
  }

  /**
   * A move is made at the moment on screen, and the right moment may have no caption.
   * @override
   */
  get showsStills() {
    return true;
  }

  /** @override */
  get openingWords() {
    return ["The challenge begins.", "You can act while the cluster runs, or while it is paused."];
  }

  /** @override */
  get suggestedDelay() {
    return this.challenge.offer.delay;
  }

  /**
   * @param {Action} action
   * @param {Value[]} args
   * @param {Values} [options]
   * @override
   */
  fault(action, args, options = {}) {
    // One message is rarely enough, so the picture stays still for the next.
    const thenPlay = this.isUnderWay && !MESSAGE_ACTIONS.has(action);
    this.challenge.move({ verb: action, args, options }, thenPlay);
  }

  /** Whether the learner wants the run to go on, even if it stands still at present. */
  get isUnderWay() {
    const stop = this.film.outcomeAt(this.time);
    return this.playing || this.isHeld || (stop !== null && stop.kind !== "reached");
  }

  get _remarks() {
    return this.challenge.offer?.remarks ?? [];
  }

  /** What "Show me" says at the cursor, if anything. */
  get remark() {
    const remark = this._remarks[this._remarkCount - 1];
    const stop = this.film.outcomeAt(this.time);
    // At the end, an earlier remark such as "Now restart it." would seem to ask for a move.
    const isOutdated = remark && stop && remark.time < stop.from;
    return isOutdated ? undefined : remark?.text;
  }

  /**
   * @param {number} time
   * @param {number} [count]
   * @override
   */
  seek(time, count) {
    super.seek(time, count);
    // A remark at this very time stays as it was, read or unread.
    const earlierCount = this._remarks.filter((remark) => remark.time < this.time).length;
    const begunCount = this._remarks.filter((remark) => remark.time <= this.time).length;
    this._remarkCount = clamp(this._remarkCount, earlierCount, begunCount);
    this._readingSeconds = 0;
    this.isHeld = false;
  }

  /**
   * @param {number} elapsedSeconds
   * @override
   */
  advanceCursor(elapsedSeconds) {
    if (this._readingSeconds > 0) {
      this._readingSeconds -= elapsedSeconds * this.paceFactor;
      return;
    }
    const index = this._remarkCount;
    const remark = this._remarks[index];
    if (!remark || remark.time > this.time) this._advanceToGoal(elapsedSeconds);
    if (!remark || remark.time > this.time) return;

    // If this frame has also reached a stop, playback has paused. A remark before it comes first.
    if (this.playing || remark.time < this.time) this._stopAtRemark(remark);
    this._remarkCount = index + 1;
    this.announce(remark.text);
  }

  /**
   * Move on by one frame. At the goal, leave out the later steps of its instant, which may undo it.
   * @param {number} elapsedSeconds
   */
  _advanceToGoal(elapsedSeconds) {
    const previousTime = this.time;
    super.advanceCursor(elapsedSeconds);
    const stop = this.film.outcomeAt(this.time);
    if (stop?.kind === "reached" && this.time > previousTime) this.seek(this.time, stop.count);
  }

  /** @param {ChallengeOffer["remarks"][number]} remark */
  _stopAtRemark({ time, count, text }) {
    this.seek(time, count);
    if (this.advancesByClick) {
      this.pause();
      return;
    }
    this.play();
    this._readingSeconds = REMARK_SECONDS + REMARK_SECONDS_PER_WORD * text.split(" ").length;
  }

  /** Keep the moment on screen while the learner chooses what to do at it. */
  hold() {
    if (!this.playing) return;
    this.pause();
    this.isHeld = true;
  }

  /** @override */
  play() {
    this.isHeld = false;
    this.selected = null;
    super.play();
  }

  /**
   * @param {Selection | null} selected
   * @override
   */
  select(selected) {
    if (selected) this.hold();
    super.select(this._targetOf(selected));
    if (!selected && this.isHeld && !this.isChoosingPartition) this.play();
  }

  /**
   * Where links can be cut but messages cannot be touched, a click on a message means its link.
   * @param {Selection | null} selected
   * @returns {Selection | null}
   */
  _targetOf(selected) {
    const meansLink = this.offers("link") && !this.areMessagesTargets;
    if (selected?.type !== "message" || !meansLink) return selected;
    return { type: "link", id: `${this.trace.node[selected.id]}>${this.trace.peer[selected.id]}` };
  }

  /** @override */
  startChoosingPartition() {
    this.hold();
    this.selected = null;
    super.startChoosingPartition();
  }

  /** @override */
  stopChoosingPartition() {
    const wasChoosing = this.isChoosingPartition;
    super.stopChoosingPartition();
    if (wasChoosing && this.isHeld) this.play();
  }
}

export class ChallengeSession extends Session {
  /** @type {ChallengeOffer | undefined} What the learner can do, once the kernel has said so. */
  offer;
  /** @type {Reading[]} */
  _readings = [];
  /** @type {number[]} The times at which a parameter changes. */
  _changeTimes = [];
  /** How many of those changes the sliders show. */
  _shownChangeCount = 0;
  /** Identifies the last stop of which the kernel has been told. */
  _reportedStop = "";
  /** @type {Request[]} The first is with the kernel, and the others wait for its new run. */
  _requests = [];
  /** @type {AttemptMessage | null} The new run, until all its events are here. */
  _next = null;
  /** @type {Trace["placements"]} All runs share them, so that a move leaves the nodes in place. */
  _placements = new Map();

  /**
   * @param {LiveModel} model
   * @param {HTMLElement} root
   */
  constructor(model, root) {
    super(model, root);
    root.classList.add("lk-challenge");
    this.panel = new ChallengePanel(this);
    model.on("msg:custom", this._receiveChallenge);
    document.addEventListener("focusin", this._leaveKeysToSlider);
  }

  /** @override */
  close() {
    this.model.off("msg:custom", this._receiveChallenge);
    document.removeEventListener("focusin", this._leaveKeysToSlider);
    super.close();
  }

  /**
   * Notebook 7 takes the arrow keys as its shortcuts, unless the focused element itself objects.
   * ipywidgets creates a slider's handle whenever it likes, so it is marked when it gets the focus.
   * @type {(event: FocusEvent) => void}
   */
  _leaveKeysToSlider = ({ target }) => {
    if (target instanceof Element && target.matches(".labkit-widget [role=slider]")) {
      target.setAttribute("data-lm-suppress-shortcuts", "true");
    }
  };

  get _player() {
    return /** @type {ChallengePlayer} */ (this.player);
  }

  /**
   * @param {Trace} trace
   * @param {PlayerOptions} options
   * @override
   */
  _createPlayer(trace, options) {
    return new ChallengePlayer(this.root, trace, options);
  }

  /* --- The learner's requests --- */

  /**
   * Make a move at the moment on screen.
   * @param {{verb: string, args: Value[], options?: Values}} move
   * @param {boolean} thenPlay
   */
  move({ verb, args, options = {} }, thenPlay) {
    this._request({ message: { type: "move", verb, args, options }, thenPlay });
  }

  /** @param {"again" | "solution" | "next"} type */
  begin(type) {
    this._request({ message: { type }, thenPlay: type === "solution" });
  }

  /** Pause for a click on the picture, so that it hits what was under the pointer. */
  hold() {
    this._player.hold();
  }

  /** @param {Request} request */
  _request(request) {
    this._requests.push(request);
    if (this._requests.length === 1) this._sendRequest();
  }

  _sendRequest() {
    const { playing, speed, trace, time, count } = this.player;
    const isHeavy = trace.length > MAX_EVENTS_REPLAYED_AT_ONCE;
    const isClose = speed !== null && trace.now - time <= UNNOTICED_LEAD_SECONDS * speed;
    this.player.pause();
    this.player.port.request({
      ...this._requests[0].message,
      time,
      count,
      is_at_present: playing && isHeavy && isClose && !trace.film.outcome,
    });
  }

  _finishRequest() {
    const request = this._requests.shift();
    const isAtStop = Boolean(this.player.film.outcomeAt(this.player.time));
    if (this._requests.length) {
      this._requests[0].thenPlay ||= request.thenPlay;
      this._sendRequest();
    } else if (request?.thenPlay && !isAtStop) {
      this.player.play();
    }
  }

  /* --- The kernel's answers --- */

  /** @type {(message: KernelMessage) => void} */
  _receiveChallenge = (message) => {
    if (message.type === "attempt") {
      this._prepareRun(message);
    } else if (message.type === "events") {
      this._receiveEvents(message);
    } else if (message.type === "slid") {
      const args = [message.name, message.position];
      this.move({ verb: "set", args }, this._player.isUnderWay);
    } else if (message.type === "notes") {
      this.panel.setNotes(message.notes);
    } else if (message.type === "refused") {
      this._requests = [];
      this.player.showAlert(message.error);
      this._pull(this.current); // The port waits for events, or takes the kernel to be gone.
    }
  };

  /** @param {AttemptMessage} message */
  _prepareRun(message) {
    const { run, header, shared } = message;
    const trace = new Trace({ ...this.header, ...header, now: 0 });
    trace.placements = this._placements;
    // A second view of the same challenge may have missed a run.
    if (run === this.current + 1) trace.append(this.player.trace.columns(shared));
    this._traces.set(run, trace);
    this._next = message;
    this._readings = [];
    this._pull(run);
  }

  /** @param {EventsMessage} message */
  _receiveEvents({ run, length, readings, changes }) {
    if (run !== (this._next?.run ?? this.current)) return;
    this._readings.push(...readings);
    this._changeTimes = changes;
    if (this._next && this.trace(run).length >= length) this._showNextRun();
  }

  _showNextRun() {
    const { run, time, offer, notes } = this._next;
    const oldRun = this.current;
    const { speed, paceFactor, advancesByClick, selected, controls } = this.player;
    const oldFocus = focusedElement(this.root);
    const hadFocus = this.root.contains(oldFocus);
    this._next = null;
    this.offer = offer;

    this.player.dispose();
    const player = this._openPlayer(run, { speed, paceFactor });
    this._traces.delete(oldRun);
    this._ports.delete(oldRun);
    player.setAdvancesByClick(advancesByClick);
    player.controls.setStepping(controls.isStepping);
    player.seek(time);
    this._shownChangeCount = this._changeCountAtCursor();
    this._reportedStop = "";

    this.panel.mount(player);
    this.panel.setNotes(notes);
    player.draw(true);
    if (hadFocus) this.panel.restoreFocus(oldFocus, selected);
    this._finishRequest();
  }

  /* --- Following the cursor --- */

  /** @override */
  onDrawn() {
    if (!this.offer || this._next) return;
    const { time, film } = this.player;
    const reading = this._readings.findLast((candidate) => candidate.time <= time + TIME_EPSILON);
    this.panel.draw(reading ?? this._readings[0], this._player.remark);
    if (this._requests.length) return;

    const changeCount = this._changeCountAtCursor();
    if (changeCount !== this._shownChangeCount) {
      this._shownChangeCount = changeCount;
      this.model.send({ type: "cursor", run: this.current, time: time + TIME_EPSILON });
    }

    const stop = film.outcome;
    const stopKey = `${stop?.kind} ${stop?.from}`;
    if (stop && time >= stop.from - TIME_EPSILON && stopKey !== this._reportedStop) {
      this._reportedStop = stopKey;
      this.model.send({ type: "arrived", run: this.current });
    }
  }

  _changeCountAtCursor() {
    return this._changeTimes.filter((time) => time <= this.player.time + TIME_EPSILON).length;
  }
}
