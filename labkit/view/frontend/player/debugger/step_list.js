/* The debugger's list: the key steps, all steps, search results, or the answer to "Why now?". */
import {
  button,
  classes,
  focusedElement,
  html,
  setAttribute,
  setChildren,
  withCodeSpans,
} from "../../base/dom.js";
import { clamp, upperBound } from "../../base/numbers.js";
import { plural } from "../../base/words.js";

/** @import { Debugger } from "./debugger.js" */
/** @import { Step } from "./record.js" */

/** Only this many rows around the selected step are on the page, which keeps a long run fast. */
const PAGE_LENGTH = 100;
/** A row's text has at most this many characters, which fill about two lines. */
const MAX_TEXT_LENGTH = 90;
/** A longer text keeps this many of its last characters, because it ends with the sender. */
const KEPT_END_LENGTH = 30;

export class StepList {
  /** @type {Step[]} What is listed. */
  steps = [];
  /** @type {Step | null} The step about which the list answers "Why now?". */
  question = null;
  /** @type {Map<number, string>} The second line of each row, by the step's number. */
  _reasons = new Map();
  /** @type {Map<Step, HTMLElement>} The rows that are on the page. */
  _rows = new Map();
  /** @type {number | null} The debugger's position at the last drawing. */
  _drawnPosition = null;

  /** @param {Debugger} owner */
  constructor(owner) {
    const { record } = owner;
    this.owner = owner;
    this.record = record;

    this.keyButton = button({
      text: "Key steps",
      title: "The evidence, and the steps that it depends on",
      kind: "lk-plain",
      onclick: () => this._showAgain(() => this._showKeySteps()),
    });
    const keptCount = record.steps.length;
    this.allButton = button({
      text: keptCount < record.total ? `${keptCount} of ${record.total}` : `All ${keptCount}`,
      title: "Every step that was kept",
      kind: "lk-plain",
      onclick: () => this._showAgain(() => this._showMatches()),
    });
    const nodes = new Set(record.steps.map(({ node }) => node).filter(Boolean).sort());
    this.nodeMenu = html(
      "select",
      { class: "lk-input", "aria-label": "Follow one node", onchange: () => this._showMatches() },
      html("option", { value: "" }, "All nodes"),
      [...nodes].map((node) => html("option", { value: node }, `Follow ${node}`)),
    );
    this.searchBox = html("input", {
      type: "search",
      class: "lk-input lk-search",
      placeholder: "Search",
      "aria-label": "Search messages, values, output and code",
      oninput: () => this._showMatches(),
      onkeydown: (event) => {
        // A search usually starts at the violation, so Enter goes back in time.
        if (event.key === "Enter") owner.move(event.shiftKey ? 1 : -1, this.steps);
      },
    });
    this.summary = html("p", { class: "lk-note", role: "status" });
    this.rowHolder = html("div", { class: "lk-step-rows" });
    this.element = html(
      "div",
      { class: "lk-step-list", role: "group", "aria-label": "Steps" },
      html("div", { class: "lk-step-tools" }, [
        this.keyButton,
        this.allButton,
        this.nodeMenu,
        this.searchBox,
      ]),
      this.summary,
      this.rowHolder,
    );
    this._showKeySteps();
  }

  /** Return the steps of the node that is followed, or all steps if none is. */
  followedSteps() {
    const followedNode = this.nodeMenu.value;
    return this.record.steps.filter(({ node }) => !followedNode || node === followedNode);
  }

  /** List the steps that the selected one depends on, or return from them to the key steps. */
  toggleDependences() {
    const { record, owner: { step } } = this;
    if (!step) return;
    if (step === this.question) {
      this._showAgain(() => this._showKeySteps());
      return;
    }
    // The violation depends on all of its evidence, and not only on what its last step read.
    const effects = new Set([step]);
    if (step === record.openingStep) {
      for (const other of record.keySteps) {
        if (record.factsOf(other).length) effects.add(other);
      }
    }
    const reasons = record.dependencesOf([...effects]);
    const steps = record.steps.filter(({ number }) => reasons.has(number));
    const summary = steps.length > 1
      ? `Why step ${step.number}? It depends on these steps.`
      : `Step ${step.number} depends on no step that was kept.`;
    this._showAgain(() => this._show(steps, { summary, reasons, question: step }));
  }

  /** Mark the selected step and scroll to it. If it is not listed, mark the place where it fits. */
  draw() {
    const { position } = this.owner;
    if (position === this._drawnPosition) return;
    const isNewList = this._drawnPosition === null;
    this._drawnPosition = position;

    const hadFocus = this.rowHolder.contains(focusedElement(this.element));
    const index = Math.max(0, upperBound(this.steps, position, ({ number }) => number) - 1);
    const nearestStep = this.steps[index];
    if (isNewList || !this._rows.has(nearestStep)) this._drawPage(index);

    for (const [step, row] of this._rows) {
      const isJustBefore = step === nearestStep && step.number < position;
      row.classList.toggle("lk-just-before", isJustBefore);
      setAttribute(row, "aria-current", step.number === position && "step");
      row.tabIndex = step === nearestStep ? 0 : -1;
    }
    const row = this._rows.get(nearestStep);
    if (!row) return;
    if (hadFocus) row.focus({ preventScroll: true });
    this._scrollTo(row);
  }

  /**
   * Clear the search and the followed node, and then fill the list.
   * @param {() => void} fill
   */
  _showAgain(fill) {
    this.searchBox.value = "";
    this.nodeMenu.value = "";
    fill();
  }

  _showKeySteps() {
    const { keySteps } = this.record;
    if (keySteps.length) this._show(keySteps, { pressedButton: this.keyButton });
    else this._showMatches();
  }

  _showMatches() {
    const query = this.searchBox.value.trim().toLowerCase();
    const steps = this.followedSteps().filter((step) => !query || this.record.matches(step, query));
    const summary = query ? `${plural(steps.length, "step")} found` : "";
    this._show(steps, { summary, pressedButton: this.allButton });
  }

  /**
   * @param {Step[]} steps
   * @param {object} options
   * @param {string} [options.summary]
   * @param {Map<number, string>} [options.reasons]
   * @param {Step} [options.question]
   * @param {HTMLElement} [options.pressedButton]
   */
  _show(steps, { summary = "", reasons = this.record.reasons, question = null, pressedButton }) {
    this.steps = steps;
    this.question = question;
    this._reasons = reasons;
    this._drawnPosition = null;
    this.summary.textContent = summary;
    for (const tab of [this.keyButton, this.allButton]) {
      setAttribute(tab, "aria-pressed", tab === pressedButton);
    }
    this.owner.player.refresh();
  }

  /** @param {number} middle The index of the step in the middle of the page. */
  _drawPage(middle) {
    const { steps } = this;
    const start = clamp(middle - PAGE_LENGTH / 2, 0, Math.max(0, steps.length - PAGE_LENGTH));
    const end = start + PAGE_LENGTH;
    this._rows = new Map(steps.slice(start, end).map((step) => [step, this._createRow(step)]));

    /**
     * @param {string} text
     * @param {Step} step The nearest step beyond the page.
     */
    const pageButton = (text, step) =>
      step && button({ text, kind: "lk-plain", onclick: () => this.owner.select(step) });
    setChildren(
      this.rowHolder,
      pageButton(plural(start, "earlier step"), steps[start - 1]),
      [...this._rows.values()],
      pageButton(plural(steps.length - end, "later step"), steps[end]),
    );
  }

  /** @param {Step} step */
  _createRow(step) {
    const facts = this.record.factsOf(step).map(({ text }) => text);
    const reason = facts.join("; ") || this._reasons.get(step.number);
    return html(
      "button",
      {
        type: "button",
        class: classes("lk-step-row", (step.kind === "fault" || step.error) && "lk-step-fault"),
        title: `${step.node} ${step.text}\n${reason ?? ""}`,
        "data-step": step.number,
        onclick: () => this.owner.selectAndReveal(step),
      },
      html("i", {}, step.number),
      html("span", {}, html("b", {}, step.node), " ", withoutMiddle(step.text ?? "")),
      reason
        ? html("small", {}, facts.length > 0 && html("em", {}, "Evidence "), withCodeSpans(reason))
        : null,
    );
  }

  /**
   * Scroll only the list. `scrollIntoView` would move the notebook as well.
   * @param {HTMLElement} row
   */
  _scrollTo({ offsetTop, offsetHeight }) {
    const { rowHolder } = this;
    const margin = 24; // A part of the next row shows that the list goes on.
    const lowestTop = offsetTop + offsetHeight + margin - rowHolder.clientHeight;
    rowHolder.scrollTop = clamp(rowHolder.scrollTop, lowestTop, offsetTop - margin);
  }
}

/** @param {string} text */
function withoutMiddle(text) {
  if (text.length <= MAX_TEXT_LENGTH) return text;
  return `${text.slice(0, MAX_TEXT_LENGTH - KEPT_END_LENGTH)}…${text.slice(-KEPT_END_LENGTH)}`;
}
