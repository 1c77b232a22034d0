/* What a challenge adds to the player: its goal, its moves, the verdict, and what to do next. */
import { MoveRow } from "./challenge_moves.js";
import { button, html, setAttribute, setChildren, setText } from "../base/dom.js";
import { FAULTS } from "../base/kinds.js";
import { clamp } from "../base/numbers.js";
import { zoomOf } from "../base/page.js";
import { formatPhrase } from "../base/words.js";

/** @import { ChallengePlayer, ChallengeSession } from "./challenge.js" */
/** @import { Player } from "../player/player.js" */
/** @import { ChallengeNotes, ChallengeOffer, Reading, Selection } from "../types.d.ts" */

/** The list of messages in flight has at most this many buttons. */
const MAX_LISTED_MESSAGES = 30;
/** The pixels between a node or a message and its menu. */
const MENU_GAP = 8;
/** The radius in pixels of the area around a message that its menu leaves free. */
const MESSAGE_RADIUS = 14;

export class ChallengePanel {
  goal = html("p", { class: "lk-goal" });
  goalButtons = html("div", { class: "lk-goals", role: "group", "aria-label": "Goals" });
  heading = html("b", { class: "lk-situation-heading" });
  text = html("p", { class: "lk-situation-text" });
  /** Holds the verdict, the prompt, or a remark of "Show me". */
  card = html("div", { class: "lk-situation", role: "status" }, this.heading, this.text);
  status = html("p", { class: "lk-status" });
  instructions = html("p", { class: "lk-instructions" });
  messages = html("div", { class: "lk-flying", role: "group", "aria-label": "Messages in flight" });
  hint = html("p", { class: "lk-note-hint", hidden: true });
  explanation = html("p", { class: "lk-note-impossible", hidden: true });
  notice = html("p", { hidden: true });

  /** @type {ChallengePlayer} Set by `mount`. */
  player;
  /** @type {MoveRow} Set by `mount`. */
  moves;
  /** @type {ChallengeOffer | undefined} The offer for which the panel was last drawn. */
  _offer;
  /** Identifies the messages for which it was last drawn. */
  _messagesKey = "";
  /** Why the goal is impossible, once the learner has been told. */
  _reason = "";

  /** @param {ChallengeSession} session */
  constructor(session) {
    this.session = session;
    this.primaryButton = button({
      text: "Continue",
      kind: "lk-primary lk-next-step",
      onclick: () => {
        this._nextStep()?.take();
        this.player.draw(true); // A second click must not find the old button.
      },
    });
    this.hintButton = button({
      text: "Hint",
      onclick: () => this._showHint(Boolean(this.hint.hidden)),
    });
    this.solutionButton = button({ text: "Show me", onclick: () => session.showSolution() });
    this.toolbar = html(
      "div",
      { class: "lk-challenge-bar", role: "toolbar", "aria-label": "Challenge" },
      this.hintButton,
      this.solutionButton,
      button({ text: "Start again", onclick: () => session.startAgain() }),
    );
    const notes = [this.notice, this.explanation, this.hint];
    this.notes = html("div", { class: "lk-notes", "aria-live": "polite" }, notes);
  }

  /**
   * Put the panel's parts into the player of a new run.
   * @param {ChallengePlayer} player
   */
  mount(player) {
    const { header, captionPanel, frame, root } = player;
    this.player = player;
    if (this.session.offer !== this._offer) this._drawGoal(this.session.offer);
    this._messagesKey = "";
    this.messages.replaceChildren();

    header.element.prepend(this.goalButtons, this.goal);
    const commentary = html(
      "div",
      { class: "lk-commentary", role: "group", "aria-label": "Commentary", tabindex: 0 },
      [this.card, this.notes, captionPanel.element, this.status, this.instructions, this.messages],
      player.pictureLegend.element,
    );
    frame.sidebar.prepend(commentary, this.primaryButton);
    setChildren(this.moves.faults, player.controls.faultRow);
    frame.stage.after(this.moves.element);
    player.timeline.element.after(this.toolbar);
    root.classList.toggle("lk-has-links", player.offers("link"));
    // The picture pauses for a click, so that it hits what was under the pointer.
    frame.stage.addEventListener("pointerdown", ({ target }) => {
      if (/** @type {Element} */ (target).closest(".lk-picture")) player.hold();
    });
  }

  /** @param {ChallengeOffer} offer */
  _drawGoal(offer) {
    const { text, hint, goal, goal_count: goalCount } = offer;
    this._offer = offer;
    this.moves = new MoveRow(this.session);
    setText(this.goal, text);
    setChildren(this.hint, html("b", {}, "Hint. "), hint);
    this._showHint(false);
    this.goalButtons.hidden = offer.is_rematch;
    setText(this.solutionButton.lastChild, offer.is_rematch ? "Replay my attack" : "Show me");
    this.player.root.classList.toggle("lk-rematch", offer.is_rematch);

    const buttons = Array.from({ length: goalCount }, (_, index) => {
      const element = button({ onclick: () => this.session.chooseGoal(index) });
      setAttribute(element, "aria-current", index === goal);
      return element;
    });
    setChildren(this.goalButtons, "Goal", buttons);
  }

  /** @param {boolean} isShown */
  _showHint(isShown) {
    this.hint.hidden = !isShown;
    // A laptop's screen has room for only one of the two.
    this.explanation.hidden = isShown || !this._reason;
    setAttribute(this.hintButton, "aria-expanded", isShown);
  }

  /** @param {ChallengeNotes} notes */
  setNotes({ explanation, notice, reached, has_solution: hasSolution }) {
    this.solutionButton.hidden = !hasSolution;
    if (explanation !== this._reason) {
      this._reason = explanation;
      this._showHint(false);
    }
    setChildren(this.explanation, html("b", {}, "This goal is impossible. "), explanation);
    this.notice.hidden = !notice;
    setText(this.notice, notice);

    for (const [index, element] of [...this.goalButtons.children].entries()) {
      const name = `Goal ${index + 1}`;
      setText(element, reached[index] ? "✓" : String(index + 1));
      setAttribute(element, "aria-label", reached[index] ? `${name}, reached` : name);
      element.classList.toggle("lk-reached", reached[index]);
    }
  }

  /**
   * Give the focus back after a move has replaced the player.
   * @param {HTMLElement} oldFocus
   * @param {Selection | null} oldSelection
   */
  restoreFocus(oldFocus, oldSelection) {
    const { controls, frame } = this.player;
    const wasInList = oldFocus.matches(".lk-chip");
    const nextInList = wasInList ? this.messages.querySelector("button") : null;
    const candidates = [oldFocus, nextInList, this.primaryButton, controls.playButton];
    const target = candidates.find((element) => element?.isConnected && !element.hidden);
    target.focus({ preventScroll: true });
    if (oldSelection?.type === "node") frame.focusNode(oldSelection.id);
  }

  /** @param {Reading} reading The one at the cursor. */
  draw(reading) {
    const { player } = this;
    const { kind, heading = "", text = "" } = this._situation(reading);
    const isNewWin = kind === "reached" && player.root.dataset.situation !== kind;
    if (isNewWin) this._showHint(false);
    setAttribute(player.root, "data-situation", kind);
    this.card.hidden = !heading;
    setText(this.heading, heading);
    setText(this.text, text);
    setText(this.status, reading.status);

    const invitesMove = kind === "turn" || kind === "running";
    setText(this.instructions, invitesMove ? describeMoves(this._offer, reading, player) : "");
    this.moves.draw(reading, player.isLost);
    this._drawPrimaryButton();
    this._drawMessages(invitesMove && player.isChoosingMessage);
    if (player.selected) placeMenu(player);
  }

  /**
   * Return what the card says. Without a heading, there is no card.
   * @param {Reading} reading
   * @returns {{kind: string, heading?: string, text?: string}}
   */
  _situation({ prompt }) {
    const { stop, remark, playing, isHeld } = this.player;
    if (stop) {
      const isShown = stop.kind === "reached" && this.session.attempt.is_helped;
      const words = { heading: stop.heading, text: formatPhrase(stop.phrases[0]) };
      if (stop.kind === "waiting") return { kind: "turn", ...words };
      // Against the learner's own fix, the colours of a win and a loss change places.
      if (stop.kind === "held") return { kind: "reached", ...words };
      if (stop.kind === "reached" && this._offer.is_rematch) return { kind: "lost", ...words };
      return { kind: isShown ? "shown" : stop.kind, ...words };
    }
    if (remark) return { kind: "remark", heading: "Watch", text: remark };
    if (prompt && !playing && !isHeld) return { kind: "turn", heading: "Your move", text: prompt };
    return { kind: "running" };
  }

  /** @returns {{text: string, take: () => void} | null} What the primary button does, if shown. */
  _nextStep() {
    const { player, session } = this;
    const { stop } = player;
    if (player.playing) return null;
    if (!stop) return { text: "Continue", take: () => player.play() };

    const { goal, goal_count: goalCount } = this._offer;
    const again = () => session.startAgain();
    if (stop.kind === "waiting") return null;
    if (this._offer.is_rematch) return { text: "Try another attack", take: again };

    const isLastGoal = goal + 1 === goalCount;
    const next = isLastGoal
      ? null
      : { text: "Next goal", take: () => session.chooseGoal(goal + 1) };
    if (this._reason && next) return next;
    if (session.attempt.is_helped) return { text: "Try it yourself", take: again };
    if (stop.kind === "lost") return { text: "Rewind", take: () => session.rewind() };
    return next;
  }

  _drawPrimaryButton() {
    const { primaryButton } = this;
    const { playButton } = this.player.controls;
    const step = this._nextStep();
    // The focus goes back and forth between the two buttons, so that Enter always leads on.
    const [from, to] = step ? [playButton, primaryButton] : [primaryButton, playButton];
    const passesFocus = primaryButton.hidden === Boolean(step) && from.matches(":focus");
    primaryButton.hidden = !step;
    if (step) setText(primaryButton.lastChild, step.text);
    if (passesFocus) to.focus({ preventScroll: true });
  }

  /**
   * List the messages in flight, for those who cannot hit one in the picture.
   * @param {boolean} isListed
   */
  _drawMessages(isListed) {
    const { player } = this;
    const { trace } = player;
    const sends = isListed ? [...trace.world(player.count).flying] : [];
    this.messages.hidden = !sends.length;
    if (String(sends) === this._messagesKey) return;
    this._messagesKey = String(sends);

    const buttons = sends.slice(0, MAX_LISTED_MESSAGES).map((send) => {
      const onclick = () => {
        player.select({ type: "message", id: send });
        player.draw(true); // The menu's buttons must exist before one can take the focus.
        player.inspector.focusFirstButton();
      };
      const name = player.film.drawings.tags.get(trace.id[send])?.text || trace.name(send);
      const text = `${name}: ${trace.node[send]} → ${trace.peer[send]}`;
      return button({ text, kind: "lk-chip", onclick });
    });
    setChildren(this.messages, buttons);
  }
}

/**
 * Return the line of instructions.
 * @param {ChallengeOffer} offer
 * @param {Reading} reading
 * @param {Player} player
 */
function describeMoves({ controls, parameters, spared }, { enabled, spent }, player) {
  if (player.isChoosingPartition) return "Click the nodes on one side, and then press Split.";

  const victims = player.trace.nodes.filter((id) => !spared.includes(id));
  const paused = player.scene.nodes.filter((node) => node.paused).map((node) => node.id);
  const clicks = paused.length && player.offers("pause")
    ? [`${joinWithOr(paused)} to resume it`]
    : [];
  const hasMessages = player.playing || player.trace.world(player.count).flying.size > 0;
  for (const target of hasMessages ? ["message", "node", "link"] : ["node", "link"]) {
    const verbs = controls
      .filter((control) => FAULTS[control].target === target && player.offers(control))
      .map((control) => FAULTS[control].verb);
    const name = target === "node" && victims.length === 1 ? victims[0] : `a ${target}`;
    if (verbs.length) clicks.push(`${name} to ${joinWithOr(verbs)} it`);
  }

  const sentences = [];
  if (clicks.length) sentences.push(`Click ${clicks.join(", ")}.`);
  if (controls.includes("partition")) sentences.push("Drag a line between nodes to split them.");
  if (enabled.includes(true)) {
    sentences.push(sentences.length ? "Or press a button below." : "Press a button below.");
  }
  if (!controls.length && parameters.length) {
    sentences.push(sentences.length ? "Or choose a setting." : "Choose a setting below.");
  }
  for (const control of spent) {
    sentences.push(`You may not ${FAULTS[control].verb} another ${FAULTS[control].target}.`);
  }
  return sentences.join(" ");
}

/** @param {string[]} words */
function joinWithOr(words) {
  if (words.length === 1) return words[0];
  return `${words.slice(0, -1).join(", ")} or ${words.at(-1)}`;
}

/**
 * Put the inspector, which is a menu in a challenge, beside what is selected.
 * @param {Player} player
 */
function placeMenu(player) {
  const menu = player.inspector.element;
  const stage = player.frame.stage.getBoundingClientRect();
  const target = boxOfSelection(player) ?? stage;
  const { width, height } = menu.getBoundingClientRect();
  const zoom = zoomOf(player.frame.stage);

  let left = target.right + MENU_GAP;
  if (left + width > stage.right) left = target.left - MENU_GAP - width;
  const top = target.top + (target.height - height) / 2;
  menu.style.left = `${clamp(left - stage.left, 0, stage.width - width) / zoom}px`;
  menu.style.top = `${clamp(top - stage.top, 0, stage.height - height) / zoom}px`;
}

/**
 * Return where the selected node, link or message is on the screen, if it is in the picture.
 * @param {Player} player
 * @returns {DOMRect | undefined}
 */
function boxOfSelection({ selected, frame: { stage } }) {
  /** @param {string} id */
  const boxOfNode = (id) =>
    stage.querySelector(`[data-node="${CSS.escape(id)}"] .lk-ring`)?.getBoundingClientRect();
  /** @param {number} x @param {number} y */
  const boxAround = (x, y) =>
    new DOMRect(x - MESSAGE_RADIUS, y - MESSAGE_RADIUS, 2 * MESSAGE_RADIUS, 2 * MESSAGE_RADIUS);

  if (selected.type === "node") return boxOfNode(selected.id);
  if (selected.type === "link") {
    const [a, b] = selected.id.split(">").map(boxOfNode);
    return a && b && boxAround((a.left + b.right) / 2, (a.top + b.bottom) / 2);
  }
  const label = stage.querySelector(`.lk-label[data-seq="${selected.id}"]`);
  if (label) return label.getBoundingClientRect();
  /** @type {HTMLCanvasElement & {spots: {seq: number, x: number, y: number}[]} | null} */
  const canvas = stage.querySelector(".lk-flights");
  const spot = canvas?.spots.find(({ seq }) => seq === selected.id);
  if (!spot) return undefined;
  const { left, top } = canvas.getBoundingClientRect();
  const zoom = zoomOf(stage);
  return boxAround(left + spot.x * zoom, top + spot.y * zoom);
}
