/*
 * The debugger of a failing run: a list of steps, and the selected step with its code. It has no
 * position of its own. Selecting a step moves the player's cursor, and moving the cursor selects a
 * step.
 */
import { button, html, setText } from "../../base/dom.js";
import { showKeyHelp } from "../keys.js";
import { upperBound } from "../../base/numbers.js";
import { lastChange } from "./record.js";
import { StepList } from "./step_list.js";
import { StepPanel } from "./step_panel.js";

/** @import { Player } from "../player.js" */
/** @import { Cause, Direction } from "../../types.d.ts" */
/** @import { Step, StepRecord } from "./record.js" */

/** @typedef {{time: number, count: number, step: Step | undefined}} Place */

export class Debugger {
  /** @type {Place} Several steps may share a cursor, so the selected one is kept with it. */
  _place = { time: -1, count: -1, step: undefined };
  /** @type {Place[]} Where the reader was before each jump. */
  _history = [];

  /**
   * @param {Player} player
   * @param {StepRecord} record
   */
  constructor(player, record) {
    this.player = player;
    this.record = record;
    this.backButton = button({
      text: "Back",
      title: "Return to where you were before the last jump (Backspace)",
      onclick: () => this.goBack(),
    });
    /** @type {StepList} */
    this.list = new StepList(this);
    /** @type {StepPanel} */
    this.panel = new StepPanel(this);
    this.panel.whyButton.before(this.backButton);
    this.panel.columns.append(player.inspector.element);
    /** The buttons beside Play. */
    this.buttons = [
      button({ icon: "back", title: "Step back (←)", onclick: () => this.move(-1) }),
      button({ icon: "forward", title: "Step forward (→)", onclick: () => this.move(1) }),
    ];
    this.keysButton = button({
      text: "Keys",
      kind: "lk-plain",
      onclick: () => showKeyHelp(player),
    });
    this.notices = record.notices.map((text) => html("p", { class: "lk-note" }, text));
  }

  /** The selected step. It is undefined before the first step, and at one that was not kept. */
  get step() {
    const { time, count } = this.player;
    if (time !== this._place.time || count !== this._place.count) {
      this._place = { time, count, step: this.record.stepAtCursor({ time, count }) };
    }
    return this._place.step;
  }

  /** The selected step's number. Between two kept steps, it is a fraction between theirs. */
  get position() {
    const { steps } = this.record;
    const earlierCount = upperBound(steps, this.player.count, (step) => step.count);
    return this.step?.number ?? (steps[earlierCount - 1]?.number ?? 0) + 0.5;
  }

  /**
   * The steps that the picture highlights: the selected one, or the answer to "Why now?".
   * @returns {Cause[]}
   */
  get causes() {
    const { trace, playing } = this.player;
    if (playing || !this.step) return [];
    const isAnswer = this.list.question === this.step;
    return (isAnswer ? this.list.steps : [this.step]).map(({ number, kind, node, count }) => {
      const [seq] = trace.stepAt(count);
      const isArrival = (kind === "message" || kind === "client") &&
        trace.kind[seq] === "deliver" &&
        trace.node[seq] === node;
      const send = isArrival ? trace.match[seq] : -1;
      return { seq, node, send, words: "", label: isAnswer ? String(number) : "" };
    });
  }

  /**
   * Move the cursor to the end of a step.
   * @param {Step} step
   */
  select(step) {
    const { player } = this;
    player.pause();
    player.seek(Math.max(step.time, player.trace.time[step.count - 1] ?? 0), step.count);
    this._place = { time: player.time, count: player.count, step };
    player.announce(`Step ${step.number}: ${step.node} ${step.text}`);
  }

  /**
   * Select a step, and ask the page around the replay to show its code (see host.js). Below a
   * verdict, a laptop's screen has room only for the list and the picture.
   * @param {Step} step
   */
  selectAndReveal(step) {
    this.select(step);
    globalThis.parent.postMessage({ labkit: "reveal-code" }, "*");
  }

  /**
   * Select the nearest of some steps in a direction.
   * @param {Direction} direction
   * @param {Step[]} [steps] By default, those of the node that is followed, or else all.
   */
  move(direction, steps = this.list.followedSteps()) {
    const { position } = this;
    const target = direction > 0
      ? steps.find(({ number }) => number > position)
      : steps.findLast(({ number }) => number < position);
    if (target) this.select(target);
    else this.player.announce(direction > 0 ? "No later step" : "No earlier step");
  }

  /**
   * Go to a step, and remember the way back.
   * @param {number} number
   */
  jumpToStep(number) {
    const step = this.record.byNumber.get(number);
    if (!step) return;
    this._rememberPlace(step);
    this.select(step);
  }

  /**
   * Go to the step that contains an event, and remember the way back.
   * @param {number} seq
   */
  jumpToEvent(seq) {
    const { player } = this;
    const step = this.record.stepOfEvent(seq);
    this._rememberPlace(step);
    if (step) {
      this.select(step);
    } else {
      player.pause();
      player.seek(player.trace.time[seq], player.trace.stepEnd(seq));
    }
  }

  /**
   * Go to the step that last changed a value. If that is the selected step, go to the one before.
   * @param {Parameters<typeof lastChange>[1]} value
   */
  jumpToChange(value) {
    const { trace, count } = this.player;
    let seq = lastChange(trace, value, count);
    if (seq >= 0 && this.step && this.record.stepOfEvent(seq) === this.step) {
      seq = lastChange(trace, value, seq);
    }
    if (seq >= 0) this.jumpToEvent(seq);
    else this.player.announce(`No earlier step changed ${value.attribute}`);
  }

  goBack() {
    const place = this._history.pop();
    if (place?.step) this.select(place.step);
    else if (place) this.player.seek(place.time, place.count);
  }

  draw() {
    const place = this._history.at(-1);
    this.list.draw();
    this.panel.draw();
    if (!place) this.panel.takeFocusFrom(this.backButton);
    this.backButton.hidden = !place;
    setText(this.backButton.lastChild, place?.step ? `Back to step ${place.step.number}` : "Back");
  }

  /** @param {Step | undefined} destination */
  _rememberPlace(destination) {
    const { step, player: { time, count, scene } } = this;
    // Before the first drawing, the player is only going to its opening moment.
    if (scene && (!step || step !== destination)) this._history.push({ time, count, step });
  }
}
