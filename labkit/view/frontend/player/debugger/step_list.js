/* The debugger's list of steps. queries.js decides which steps it has. */
import {
  button,
  classes,
  focusedElement,
  html,
  setAttribute,
  setChildren,
  setText,
} from "../../base/dom.js";
import { clamp, upperBound } from "../../base/numbers.js";
import { watchSize } from "../../base/page.js";
import { plural } from "../../base/words.js";
import * as queries from "./queries.js";

/** @import { Direction } from "../../types.d.ts" */
/** @import { Debugger } from "./debugger.js" */
/** @import { Result } from "./queries.js" */
/** @import { Step } from "./record.js" */

/** Only this many rows around the selected step are on the page, which keeps a long run fast. */
const PAGE_LENGTH = 100;
/** A row's text has at most this many characters, which fill about two lines. */
const MAX_TEXT_LENGTH = 60;
/** A subdued row has one line. */
const MAX_MINOR_TEXT_LENGTH = 32;

export class StepList {
  /** @type {Result} What is listed. */
  result;
  /** @type {() => Result} Computes that again when the record has grown. */
  _query;
  /** @type {HTMLElement | null} The tab of that query, if it has one. */
  _tab = null;
  /** @type {number | null} The step about which the list answers "Why now?". */
  _questionNumber = null;
  /** @type {Set<number>} The rows of a history whose like steps the reader has asked to see. */
  _unfolded = new Set();
  /** @type {{step: Step, element: HTMLElement}[]} The rows that are on the page. */
  _rows = [];
  /** The record's version that the tabs and the result reflect. */
  _recordVersion = -1;
  /** @type {number | null} The selected step at the last drawing, or null for a new list. */
  _drawnNumber = null;

  /** @param {Debugger} owner */
  constructor(owner) {
    const { record } = owner;
    this.owner = owner;
    this.record = record;

    /** @param {string} text @param {string} title @param {() => void} show */
    const tab = (text, title, show) =>
      button({ text, title, kind: "lk-tab", onclick: () => this._showUnfiltered(show) });
    this.allTab = tab("All", "Every step, in order", () => this._showMatches(this.allTab));
    this.printsTab = tab("Prints", "All that was printed", () => this._showMatches(this.printsTab));

    const filter = () => this._showMatches(this._tab === this.printsTab ? this._tab : this.allTab);
    this.nodeMenu = html(
      "select",
      { class: "lk-input", "aria-label": "Follow one node", onchange: filter },
    );
    this.searchBox = html("input", {
      type: "search",
      class: "lk-input lk-search",
      placeholder: "Search",
      "aria-label": "Search messages, values, output and code",
      oninput: filter,
      onkeydown: (event) => {
        // A search usually starts at the violation, so Enter goes back in time.
        if (event.key === "Enter") this.move(event.shiftKey ? 1 : -1);
      },
    });
    this.heading = html("p", { class: "lk-list-heading", role: "status" });
    this.page = html("div", { class: "lk-step-page" });
    const notices = record.notices.map((text) => html("p", { class: "lk-note" }, text));
    this.scroller = html("div", { class: "lk-step-rows" }, this.page, notices);
    this.gap = html("p", { class: "lk-list-gap", role: "status" });
    this.element = html(
      "div",
      { class: "lk-step-list", role: "group", "aria-label": "Steps" },
      html("div", { class: "lk-tabs" }, this.allTab, this.printsTab),
      html("div", { class: "lk-step-tools" }, this.nodeMenu, this.searchBox),
      this.heading,
      this.scroller,
      this.gap,
    );
    // The rows wrap anew, or the host has given the frame its height.
    watchSize(this.scroller, () => this._showSelection({ isCentred: true }));
    this._showMatches(this.allTab);
  }

  /** The step about which the list answers "Why now?", or null. */
  get question() {
    return this.record.byNumber.get(this._questionNumber) ?? null;
  }

  /** The node that the reader follows, or "". */
  get followedNode() {
    return this.nodeMenu.value;
  }

  /** List the steps that the selected one depends on, or return from them to all steps. */
  toggleDependences() {
    const { record, owner: { step } } = this;
    if (!step) return;
    if (step === this.question) {
      this._showUnfiltered(() => this._showMatches(this.allTab));
      return;
    }
    this._showUnfiltered(() => this._show(() => queries.dependences(record, step.number)));
    this._questionNumber = step.number;
  }

  /**
   * @param {string} node
   * @param {string} place
   */
  showHistory(node, place) {
    this._unfolded = new Set();
    const subject = { node, place, unfolded: this._unfolded, origin: this.owner.number };
    const query = () =>
      queries.history(this.record, subject, (other) => this.showHistory(node, other));
    this._showUnfiltered(() => this._show(query));
  }

  /**
   * Select the nearest listed step in a direction.
   * @param {Direction} direction
   */
  move(direction) {
    this.owner.moveAmong(this.result.steps, direction, this.result.placeOf);
  }

  /** Mark the selected step and scroll to it. If it is not listed, mark the place where it fits. */
  draw() {
    if (this._recordVersion !== this.record.version) this._catchUpWithRecord();
    this._drawGap();
    const { number } = this.owner;
    if (number === this._drawnNumber) return;
    const isNewList = this._drawnNumber === null;
    this._drawnNumber = number;

    const hadFocus = this.page.contains(focusedElement(this.element));
    const { steps } = this.result;
    const index = Math.max(0, upperBound(steps, number, (step) => step.number) - 1);
    const findNearestRow = () => this._rows.find(({ step }) => step.number === steps[index].number);
    if (isNewList || (steps.length && !findNearestRow())) this._drawPage(index);

    const nearestRow = findNearestRow();
    for (const row of this._rows) {
      const isJustBefore = row === nearestRow && row.step.number < number;
      row.element.classList.toggle("lk-just-before", isJustBefore);
      setAttribute(row.element, "aria-current", row.step.number === number && "step");
      row.element.tabIndex = row === nearestRow ? 0 : -1;
    }
    if (hadFocus) nearestRow?.element.focus({ preventScroll: true });
    this._showSelection({ isCentred: isNewList });
  }

  /**
   * Scroll only the list: `scrollIntoView` would move the notebook too.
   * @param {{isCentred: boolean}} options Otherwise it scrolls as little as it can.
   */
  _showSelection({ isCentred }) {
    const { scroller } = this;
    const row = this._rows.find(({ element }) => element.tabIndex === 0)?.element;
    if (!row) return;
    const margin = 24; // A part of the next row shows that the list goes on.
    const lowestTop = row.offsetTop + row.offsetHeight + margin - scroller.clientHeight;
    const highestTop = row.offsetTop - margin;
    const wantedTop = isCentred ? (lowestTop + highestTop) / 2 : scroller.scrollTop;
    scroller.scrollTop = clamp(wantedTop, lowestTop, highestTop);
  }

  _catchUpWithRecord() {
    const { record, followedNode } = this;
    this._recordVersion = record.version;
    this.printsTab.hidden = !record.steps.some(({ printed }) => printed);
    const nodes = [...new Set(record.steps.map(({ node }) => node))].filter(Boolean).sort();
    if (this.nodeMenu.length !== nodes.length + 1) {
      setChildren(
        this.nodeMenu,
        html("option", { value: "" }, "All nodes"),
        nodes.map((node) => html("option", { value: node }, `Follow ${node}`)),
      );
      this.nodeMenu.value = followedNode;
    }
    this._runQuery();
  }

  /** Compute the result again. The rows stay as they are if it has the same steps. */
  _runQuery() {
    /** @param {Result} result */
    const rowsKey = ({ steps, folded }) =>
      steps.map(({ number }) => `${number}+${folded?.get(number)?.length}`).join();
    const previous = this.result;
    this.result = this._query();
    if (previous && rowsKey(previous) === rowsKey(this.result) && this._drawnNumber) return;
    this._drawnNumber = null;
    setChildren(this.heading, this.result.heading || null);
  }

  _drawGap() {
    const { kernel, isWhole, steps, total } = this.record;
    const hasAll = isWhole || kernel.isAvailable;
    setText(this.allTab.firstChild, hasAll ? `All ${total}` : `${steps.length} of ${total}`);
    const { gap, isGapFinal } = this.result;
    const needsKernel = !kernel.isAvailable && !isGapFinal;
    const remedy = needsKernel ? " Run the check in a notebook to get the rest." : "";
    setText(this.gap, gap ? gap + remedy : "");
  }

  /**
   * Clear the search and the followed node, and then fill the list.
   * @param {() => void} show
   */
  _showUnfiltered(show) {
    this.searchBox.value = "";
    this.nodeMenu.value = "";
    show();
  }

  /** @param {HTMLElement} tab */
  _showMatches(tab) {
    const filter = { node: this.followedNode, text: this.searchBox.value.trim().toLowerCase() };
    const query = tab === this.printsTab ? queries.prints : queries.allSteps;
    this._show(() => query(this.record, filter), tab);
  }

  /**
   * @param {() => Result} query
   * @param {HTMLElement | null} [pressedTab]
   */
  _show(query, pressedTab = null) {
    this._query = query;
    this._tab = pressedTab;
    this._questionNumber = null;
    this._drawnNumber = null;
    for (const tab of [this.allTab, this.printsTab]) {
      setAttribute(tab, "aria-pressed", tab === pressedTab);
    }
    this._runQuery();
    this.owner.player.refresh();
  }

  /** @param {number} middle The index of the step in the middle of the page. */
  _drawPage(middle) {
    const { steps } = this.result;
    const start = clamp(middle - PAGE_LENGTH / 2, 0, Math.max(0, steps.length - PAGE_LENGTH));
    const end = start + PAGE_LENGTH;
    this._rows = steps.slice(start, end).map((step) => ({ step, element: this._createRow(step) }));

    /**
     * @param {string} text
     * @param {Step} step The nearest step beyond the page.
     */
    const pageButton = (text, step) =>
      step && button({ text, kind: "lk-plain", onclick: () => this._open(step) });
    setChildren(
      this.page,
      pageButton(plural(start, "earlier step"), steps[start - 1]),
      this._rows.map(({ step, element }) => [element, this._unfoldButton(step)]),
      pageButton(plural(steps.length - end, "later step"), steps[end]),
    );
  }

  /** @param {Step} step */
  _createRow(step) {
    const note = this.result.noteOf(step);
    const isFault = step.kind === "fault" || Boolean(step.error);
    const facts = this.record.factsOf(step);
    const isEvidence = facts.length > 0;
    const isMinor = this.result.isMinor?.(step);
    const tone = isMinor ? "lk-minor" : isEvidence && "lk-cited";
    const opening = step.text?.slice(0, MAX_MINOR_TEXT_LENGTH);
    const isQuoted = facts.some(({ text }) => text.includes(opening));
    const maxLength = isMinor || isQuoted ? MAX_MINOR_TEXT_LENGTH : MAX_TEXT_LENGTH;
    const text = withShortFields(step.text ?? "", maxLength);
    return html(
      "button",
      {
        type: "button",
        class: classes("lk-step-row", isFault && "lk-step-fault"),
        title: `${step.node} ${step.text}`,
        "data-step": step.number,
        "data-tone": tone,
        onclick: () => this._open(step),
      },
      html("i", {}, step.number),
      html("span", {}, html("b", {}, step.node), " ", text),
      note && html("small", {}, note),
    );
  }

  /** @param {Step} step */
  _unfoldButton(step) {
    const alike = this.result.folded?.get(step.number) ?? [];
    if (!alike.length) return null;
    return button({
      text: `${alike.length} more like it, until step ${alike.at(-1).number}`,
      title: "They ran the same lines, and did not change it either. List them",
      kind: "lk-plain",
      onclick: () => {
        this._unfolded.add(step.number);
        this._runQuery();
        this._open(step);
      },
    });
  }

  /** @param {Step} step */
  _open(step) {
    this.owner.select(step.number, this.result.placeOf?.(step));
  }
}

/**
 * Abbreviate the fields of the message in a step's text, between words so that no number is cut.
 * What follows the message stays, because it names the sender or the receiver.
 * @param {string} text
 * @param {number} maxLength The limit, which is exceeded rather than lose anything else.
 */
function withShortFields(text, maxLength) {
  const fieldsStart = text.indexOf("(") + 1;
  const fieldsEnd = text.lastIndexOf(")");
  const cut = Math.max(fieldsStart, fieldsEnd + maxLength - text.length);
  if (!fieldsStart || cut >= fieldsEnd) return text;
  return `${text.slice(0, cut).replace(/[^ (]*$/, "")}…${text.slice(fieldsEnd)}`;
}
