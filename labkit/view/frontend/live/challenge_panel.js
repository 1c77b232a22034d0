/* What a challenge adds to the player: a line of instructions, its buttons, and its notes. */
import { button, html, setAttribute, setChildren, setText } from "../base/dom.js";
import { FAULTS } from "../base/kinds.js";
import { clamp } from "../base/numbers.js";

/** @import { ChallengeSession } from "./challenge.js" */
/** @import { Player } from "../player/player.js" */
/** @import { ChallengeNotes, ChallengeOffer, Reading, Selection } from "../types.d.ts" */

/** The list of messages in flight has at most this many buttons. */
const MAX_LISTED_MESSAGES = 30;
/** The pixels between a node or a message and its menu. */
const MENU_GAP = 8;
/** The radius in pixels of the area around a message that its menu leaves free. */
const MESSAGE_RADIUS = 14;

export class ChallengePanel {
  instructions = html("span", { class: "lk-instructions" });
  status = html("p", { class: "lk-status" });
  actions = html("div", { class: "lk-actions", role: "group", "aria-label": "Actions" });
  messages = html("div", { class: "lk-flying", role: "group", "aria-label": "Messages in flight" });
  hint = html("p", { class: "lk-note-hint", hidden: true });
  explanation = html("p", { class: "lk-note-impossible", hidden: true });
  notice = html("p", { hidden: true });

  /** These identify the goal and the messages for which the panel was last drawn. */
  _goal = -1;
  _messagesKey = "";
  /** Why the goal is impossible, once the learner has been told. */
  _reason = "";

  /** @param {ChallengeSession} session */
  constructor(session) {
    this.session = session;
    this.hintButton = button({
      text: "Hint",
      onclick: () => this._showHint(Boolean(this.hint.hidden)),
    });
    this.nextButton = button({ text: "Next goal", onclick: () => session.begin("next") });
    this.toolbar = html(
      "div",
      { class: "lk-challenge-bar", role: "toolbar", "aria-label": "Challenge" },
      this.hintButton,
      button({ text: "Show me", onclick: () => session.begin("solution") }),
      button({ text: "Start again", onclick: () => session.begin("again") }),
      this.nextButton,
    );
    const notes = [this.notice, this.explanation, this.hint];
    this.notes = html("div", { class: "lk-notes", "aria-live": "polite" }, notes);
  }

  /**
   * Put the panel's parts into the player of a new run.
   * @param {Player} player
   */
  mount(player) {
    const { offer } = this.session;
    if (offer.goal !== this._goal) this._drawGoal(offer);
    this._messagesKey = "";

    player.header.element.prepend(this.instructions);
    player.captionPanel.element.after(this.status, this.messages);
    player.controls.faultRow.before(this.actions);
    player.root.classList.toggle("lk-has-links", player.offers("link"));
    const doors = player.root.querySelector(".lk-doors");
    doors.prepend(this.toolbar);
    doors.after(this.notes);
    player.frame.stage.addEventListener("pointerdown", ({ target }) => {
      if (/** @type {Element} */ (target).closest(".lk-picture")) this.session.hold();
    });
  }

  /** @param {ChallengeOffer} offer */
  _drawGoal({ goal, goal_count: goalCount, hint, actions }) {
    this._goal = goal;
    setText(this.hint, `Hint: ${hint}`);
    this._showHint(false);
    this.nextButton.hidden = goalCount < 2;
    setText(this.nextButton.lastChild, goal + 1 < goalCount ? "Next goal" : "First goal");
    setChildren(this.actions, actions.map((label) => this._actionButton(label)));
  }

  /** @param {string} label */
  _actionButton(label) {
    const press = () => {
      if (element.getAttribute("aria-disabled") === "true") return;
      this.session.move({ verb: "press", args: [label] }, true);
    };
    const element = button({ text: label, kind: "lk-primary", onclick: press });
    return element;
  }

  /** @param {boolean} isShown */
  _showHint(isShown) {
    this.hint.hidden = !isShown;
    // A laptop's screen has room for only one of the two.
    this.explanation.hidden = isShown || !this._reason;
    setAttribute(this.hintButton, "aria-expanded", isShown);
  }

  /** @param {ChallengeNotes} notes */
  setNotes({ explanation, notice }) {
    if (explanation !== this._reason) {
      this._reason = explanation;
      this._showHint(false);
    }
    setChildren(this.explanation, html("b", {}, "This goal is impossible. "), explanation);
    this.notice.hidden = !notice;
    setText(this.notice, notice);
  }

  /**
   * Give the focus back after a move has replaced the player.
   * @param {HTMLElement} oldFocus
   * @param {Selection | null} oldSelection
   */
  restoreFocus(oldFocus, oldSelection) {
    const { player } = this.session;
    const target = oldFocus.isConnected ? oldFocus : player.controls.playButton;
    target.focus({ preventScroll: true });
    if (oldSelection?.type === "node") player.frame.focusNode(oldSelection.id);
  }

  /**
   * @param {Reading | undefined} reading The one at the cursor.
   * @param {string | undefined} remark What "Show me" says there.
   */
  draw(reading, remark) {
    const { player, offer } = this.session;
    setText(this.instructions, remark ?? describeMoves(offer, player));
    this.instructions.classList.toggle("lk-remark", Boolean(remark));
    this.status.hidden = !reading?.status;
    setText(this.status, reading?.status ?? "");
    for (const [index, element] of [...this.actions.children].entries()) {
      setAttribute(element, "aria-disabled", !reading?.enabled[index]);
    }

    const stop = player.film.outcomeAt(player.time);
    const hasSucceeded = stop?.kind === "reached" && !offer.is_helped;
    player.root.classList.toggle("lk-succeeded", hasSucceeded);
    this.nextButton.classList.toggle(
      "lk-primary",
      hasSucceeded && offer.goal + 1 < offer.goal_count,
    );

    this._drawMessages();
    if (player.selected) placeMenu(player);
  }

  /** List the messages in flight while the picture stands still, for those who cannot hit one. */
  _drawMessages() {
    const { player } = this.session;
    const { trace } = player;
    const isListed = !player.playing && player.areMessagesTargets;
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
    setChildren(this.messages, html("small", {}, "In flight:"), buttons);
  }
}

/**
 * Return the line of instructions.
 * @param {ChallengeOffer} offer
 * @param {Player} player
 */
function describeMoves({ controls, actions, has_sliders: hasSliders }, player) {
  if (player.isChoosingPartition) return "Click the nodes on one side, and then press Split.";

  const clicks = [];
  for (const target of ["node", "message", "link"]) {
    const verbs = controls
      .filter((control) => FAULTS[control].target === target)
      .map((control) => FAULTS[control].verb);
    if (verbs.length) clicks.push(`a ${target} to ${joinWithOr(verbs)} it`);
  }

  const sentences = [];
  if (clicks.length) sentences.push(`Click ${clicks.join(", ")}.`);
  if (controls.includes("partition")) sentences.push("Drag a line between nodes to split them.");
  if (!sentences.length && actions.length) sentences.push("Press a blue button.");
  if (!controls.length && hasSliders) sentences.push("Move a slider at any time.");
  sentences.push("▶ runs the cluster.");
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

  let left = target.right + MENU_GAP;
  if (left + menu.offsetWidth > stage.right) left = target.left - MENU_GAP - menu.offsetWidth;
  const top = target.top + (target.height - menu.offsetHeight) / 2;
  menu.style.left = `${clamp(left - stage.left, 0, stage.width - menu.offsetWidth)}px`;
  menu.style.top = `${clamp(top - stage.top, 0, stage.height - menu.offsetHeight)}px`;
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
  return boxAround(left + spot.x, top + spot.y);
}
