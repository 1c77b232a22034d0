/* The selected step: what triggered it, its code with the values, and what else it did. */
import { button, focusedElement, html, setAttribute, setChildren } from "../../base/dom.js";
import { formatSeconds } from "../../base/words.js";
import { callsOf, openingVisit } from "./calls.js";
import { neighbourRows, outputRows, stateRows } from "./effects.js";
import { Listing } from "./listing.js";
import { runsCode } from "./record.js";
import { stepLink, valueText } from "./values.js";

/** @import { Debugger } from "./debugger.js" */
/** @import { Step } from "./record.js" */

/** For each kind of step in which a node's code runs, how it relates to its `cause`. */
const CAUSE_WORDS = new Map([
  ["boot", "after"],
  ["message", "sent in"],
  ["timer", "set in"],
  ["wakeup", "waiting since"],
]);
/** The header shows only the class of a longer message, so that it stays on one line. */
const MAX_MESSAGE_LENGTH = 20;
/** How far down the panel the marked line opens. What led to it matters more than what follows. */
const MARKED_LINE_POSITION = 0.6;

export class StepPanel {
  /** @type {unknown[]} What the drawing depends on. */
  _drawn = [];

  /** @param {Debugger} owner */
  constructor(owner) {
    this.owner = owner;
    this.title = html("p");
    this.whyButton = button({
      text: "Why now?",
      title: "List the steps that this one depends on (W)",
      onclick: () => owner.list.toggleDependences(),
    });
    this.body = html("div", {
      class: "lk-step-body lk-scrolls",
      role: "group",
      "aria-label": "What the step did",
      tabindex: 0,
    });
    this.output = html("div", {
      class: "lk-step-output lk-scrolls",
      role: "group",
      "aria-label": "The step's output",
      tabindex: 0,
    });
    this.element = html(
      "section",
      { class: "lk-step", tabindex: -1, "aria-label": "The selected step" },
      html("header", {}, this.title, owner.backButton, this.whyButton),
      this.body,
      this.output,
    );
  }

  draw() {
    const { step, list, record, focusedPlace, showsAllValues } = this.owner;
    setAttribute(this.whyButton, "aria-pressed", list.question === step);
    // Which links can be followed depends on whether there is a kernel.
    const inputs = [
      step,
      record.status(step),
      focusedPlace,
      showsAllValues,
      record.kernel.isAvailable,
    ];
    if (inputs.every((input, index) => input === this._drawn[index])) return;
    this._drawn = inputs;

    // The link that led here is about to be removed.
    for (const part of [this.title, this.body, this.output]) this.takeFocusFrom(part);
    const output = outputRows(this.owner, step);
    setChildren(this.output, output);
    this.output.hidden = !output.length;
    setChildren(this.title, this._title(step));
    setChildren(this.body, this._content(step));
    this._scrollToMarkedLine();
  }

  /**
   * Keep the keyboard in the debugger when an element or its content disappears.
   * @param {Element} element
   */
  takeFocusFrom(element) {
    if (element.contains(focusedElement(element))) this.element.focus({ preventScroll: true });
  }

  /** @param {Step} step */
  _title(step) {
    const { owner } = this;
    const { number, kind, node, text, time, cause } = step;
    const causeText = `${CAUSE_WORDS.get(kind) ?? "after"} step ${cause}`;
    return [
      html("b", { title: `Step ${number} of ${owner.record.total}` }, `Step ${number}`),
      " ",
      html("small", {}, formatSeconds(time)),
      " ",
      step === owner.record.violatingStep && [html("em", {}, "Violation"), " "],
      runsCode(step) && [
        html("span", {}, html("b", {}, node), " ", withShortMessage(text ?? "")),
        " ",
        cause ? html("span", { class: "lk-step-cause" }, stepLink(owner, cause, causeText)) : null,
      ],
    ];
  }

  /** @param {Step} step */
  _content(step) {
    const { owner } = this;
    const { record, focusedPlace } = owner;
    if (!runsCode(step)) {
      const subject = step.kind === "client" ? "A client" : "A fault";
      return [
        html("p", { class: "lk-event" }, html("b", {}, step.node), " ", step.text),
        html("div", { class: "lk-step-effects" }, neighbourRows(owner, step)),
        html("p", { class: "lk-no-code" }, `${subject} runs none of the program's code.`),
      ];
    }

    const calls = callsOf(step, record.sources);
    const facts = record.factsOf(step);
    const markedVisit = openingVisit(calls, step, focusedPlace, facts, record.diagramSteps);
    const gap = whatIsMissing(step, record.status(step), calls.length > 0);
    return [
      gap && html("p", { class: "lk-missing", role: "status" }, gap),
      new Listing(owner, calls, markedVisit).elements,
      html("div", { class: "lk-step-effects" }, stateRows(owner, step, calls)),
    ];
  }

  /** Scroll only the panel. `scrollIntoView` would move the notebook as well. */
  _scrollToMarkedLine() {
    const { body } = this;
    body.scrollTop = 0;
    const line = body.querySelector(".lk-marked-line");
    if (!line) return;
    const bottom = line.getBoundingClientRect().bottom - body.getBoundingClientRect().top;
    // Rectangles are magnified in the full screen, and scrolling is not.
    const zoom = body.getBoundingClientRect().height / body.offsetHeight;
    body.scrollTop = bottom / zoom - MARKED_LINE_POSITION * body.clientHeight;
  }
}

/**
 * Abbreviate the message in a sentence such as "receives Vote(term=1) from n2".
 * @param {string} sentence
 */
function withShortMessage(sentence) {
  const start = sentence.lastIndexOf(" ", sentence.indexOf("(")) + 1;
  const senderStart = sentence.lastIndexOf(" from ");
  if (!sentence.includes("(") || senderStart < start) return sentence;
  const message = sentence.slice(start, senderStart);
  const maxLength = message.length > MAX_MESSAGE_LENGTH ? 0 : MAX_MESSAGE_LENGTH;
  return [sentence.slice(0, start), valueText(message, { maxLength }), sentence.slice(senderStart)];
}

/**
 * Say what the panel cannot show of a node's step, or return null if it shows everything.
 * @param {Step} step
 * @param {string} status
 * @param {boolean} hasCode
 */
function whatIsMissing(step, status, hasCode) {
  if (status === "loading") {
    const missing = step.invocations.length ? "find who wrote these values" : "record this step";
    return `Running the program again to ${missing}…`;
  }
  const advice = status === "unavailable" ? " To see them, run the check in the notebook." : "";
  if (!step.is_traced) return `The code and the values of this step were not recorded.${advice}`;
  if (!hasCode) return "No line is shown: the step ran only hidden code, or none of the program.";
  if (step.is_cut) return "This step is too long to record in full. A dimmed line may have run.";
  if (!step.invocations.length) return `The values beside these lines were not recorded.${advice}`;
  if (step.follows_gap) return "A value has no link if the step that wrote it was not recorded.";
  return null;
}
