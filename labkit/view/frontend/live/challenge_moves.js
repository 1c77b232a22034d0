/* The buttons of a challenge's actions and parameters. They stay in place throughout a goal. */
import { button, html, setAttribute } from "../base/dom.js";

/** @import { ChallengeSession } from "./challenge.js" */
/** @import { ChallengeParameter, Reading } from "../types.d.ts" */

export class MoveRow {
  /** @param {ChallengeSession} session */
  constructor(session) {
    const { actions, parameters } = session.offer;
    // The session decides whether an action is possible, since it may be so after an animation.
    this.actionButtons = actions.map((text, index) =>
      button({ text, kind: "lk-action", onclick: () => session.press(index) })
    );
    this.parameters = parameters.map((parameter) => parameterGroup(parameter, session));
    /** The player's own buttons for the network go here. */
    this.faults = html("div", { class: "lk-network" });
    this.element = html(
      "div",
      { class: "lk-moves", role: "group", "aria-label": "Moves" },
      this.actionButtons,
      this.faults,
    );
    const groups = this.parameters.map(({ element }) => element);
    this.settings = html("div", { class: "lk-settings" }, groups);
  }

  /**
   * @param {Reading} reading
   * @param {boolean} isLost Then only a parameter that restarts the cluster can be changed.
   */
  draw({ enabled, choices }, isLost) {
    this.faults.inert = isLost;
    for (const [index, element] of this.actionButtons.entries()) {
      setAttribute(element, "aria-disabled", isLost || !enabled[index]);
    }
    for (const [index, { buttons, restarts }] of this.parameters.entries()) {
      for (const [position, element] of buttons.entries()) {
        setAttribute(element, "aria-pressed", position === choices[index]);
        setAttribute(element, "aria-disabled", isLost && !restarts);
      }
    }
  }
}

/**
 * @param {ChallengeParameter} parameter
 * @param {ChallengeSession} session
 */
function parameterGroup({ name, label, texts, restarts }, session) {
  const buttons = texts.map((text, position) =>
    segmentButton(text, () => session.setParameter(name, position, restarts))
  );
  const element = html(
    "div",
    { class: "lk-parameter", role: "group", "aria-label": label },
    html("span", {}, label),
    buttons,
  );
  return { element, buttons, restarts };
}

/**
 * Create a button that does nothing while it is disabled or chosen, but keeps the focus.
 * @param {string} text
 * @param {() => void} makeMove
 */
function segmentButton(text, makeMove) {
  const onclick = () => {
    if (!element.matches("[aria-disabled=true], [aria-pressed=true]")) makeMove();
  };
  const element = button({ text, kind: "lk-segment", onclick });
  return element;
}
