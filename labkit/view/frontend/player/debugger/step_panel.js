/* The selected step: what triggered it, the code that ran, and what it read, changed and sent. */
import {
  button,
  classes,
  focusedElement,
  html,
  jumpLink,
  setAttribute,
  setChildren,
  withCodeSpans,
} from "../../base/dom.js";
import { heightKeeper } from "../../base/page.js";
import { describeStep, formatSeconds, repr, whyLost } from "../../base/words.js";
import { lastChange } from "./record.js";

/** @import { Child } from "../../types.d.ts" */
/** @import { Debugger } from "./debugger.js" */
/** @import { Excerpt, Fact, Step } from "./record.js" */

/** For each kind of step in which a node's code runs, how it relates to its `cause`. */
const CAUSE_WORDS = new Map([
  ["boot", "after"],
  ["message", "sent in"],
  ["timer", "set in"],
  ["wakeup", "waiting since"],
]);
const ROT_HEADING = "Corrupted by a disk fault, before this code ran";
const NOT_FOLLOWED =
  "Globals, class attributes and asyncio's events, locks and futures are not followed.";

export class StepPanel {
  /** Identifies what was last drawn. */
  _drawnKey = "";

  /** @param {Debugger} owner */
  constructor(owner) {
    this.owner = owner;
    this.record = owner.record;
    this.title = html("p");
    this.whyButton = button({
      text: "Why now?",
      title: "List the steps that this one depends on (W)",
      onclick: () => owner.list.toggleDependences(),
    });
    /** @param {string} name @param {string} label */
    const column = (name, label) =>
      html("div", { class: `${name} lk-scrolls`, role: "group", "aria-label": label, tabindex: 0 });
    this.code = column("lk-step-code", "The code that ran");
    this.effects = column("lk-step-effects", "What the step did");
    this.columns = html("div", { class: "lk-step-columns" }, this.code, this.effects);
    this.element = html(
      "section",
      { class: "lk-step", tabindex: -1, "aria-label": "The selected step" },
      html("header", {}, this.title, this.whyButton),
      this.columns,
    );
    // If a short step shrank the page, the notebook could scroll, and move the buttons above.
    heightKeeper().observe(this.element);
  }

  draw() {
    const { step, list, player } = this.owner;
    setAttribute(this.whyButton, "aria-pressed", list.question === step);
    const key = `${step?.number} ${player.count}`;
    if (key === this._drawnKey) return;
    this._drawnKey = key;

    // The link that led here is about to be removed.
    this.takeFocusFrom(this.title);
    this.takeFocusFrom(this.effects);
    this.whyButton.hidden = !step;
    const excerpts = step ? this.record.excerptsOf(step) : [];
    this.code.hidden = !excerpts.length;
    if (!step) {
      this._drawMissingStep();
      return;
    }
    this._drawTitle(step);
    this._drawEffects(step);
    this._drawCode(step, excerpts);
  }

  /**
   * Keep the keyboard in the debugger when an element or its content disappears.
   * @param {Element} element
   */
  takeFocusFrom(element) {
    if (element.contains(focusedElement(element))) this.element.focus({ preventScroll: true });
  }

  _drawMissingStep() {
    const { trace, count } = this.owner.player;
    setChildren(this.title, count ? describeStep(trace, trace.stepAt(count)) : "The run begins.");
    setChildren(this.effects, count > 0 && note("The details of this step were not kept."));
  }

  /** @param {Step} step */
  _drawTitle(step) {
    const causeWords = CAUSE_WORDS.get(step.kind) ?? "after";
    const position = ` of ${this.record.total}, at ${formatSeconds(step.time)}`;
    setChildren(
      this.title,
      html("b", {}, `Step ${step.number}`),
      html("small", {}, position),
      " ",
      step === this.record.violatingStep && [html("em", {}, "Violated here"), " "],
      html("span", {}, html("b", {}, step.node), " ", step.text),
      " ",
      this._link(step.cause, `${causeWords} step ${step.cause}`, "Go to that step"),
    );
  }

  /** @param {Step} step */
  _drawEffects(step) {
    const { changes, sent, printed, reads, error } = step;
    const didNothing = CAUSE_WORDS.has(step.kind) && !changes.length && !sent.length;
    // Without tracing, only the public attributes are known.
    const observed = step.path === null ? "public attribute" : "attribute";
    const nothing = `It changed no ${observed} of the node and sent no message. ${NOT_FOLLOWED}`;
    const certainReads = reads.filter((read) => !read.is_uncertain);
    const uncertainReads = reads.filter((read) => read.is_uncertain);
    const facts = this.record.factsOf(step);
    const reason = this.record.reasons.get(step.number);
    const isOpening = step === this.record.openingStep;
    const otherFacts = this.record.evidence.filter((fact) => isOpening && !facts.includes(fact));

    const rot = changes.filter(({ is_rot }) => is_rot);
    const diskChanges = changes.filter(({ attribute, is_rot }) => attribute === "disk" && !is_rot);
    const memoryChanges = changes.filter(({ attribute }) => attribute !== "disk");
    setChildren(
      this.effects,
      error ? html("div", { class: "lk-error" }, error) : null,
      section("Evidence", facts.map((fact) => this._factRow(fact, step))),
      reason && !facts.length ? note(reason) : null,
      step.kind === "client" && this._clientNote(step),
      didNothing && html("p", { class: "lk-nothing" }, nothing),
      section("Printed", printed ? [html("pre", {}, printed)] : []),
      section(ROT_HEADING, rot.map((change) => this._changeRow(change))),
      section("Changed in memory", memoryChanges.map((change) => this._changeRow(change))),
      section("Changed on disk", diskChanges.map((change) => this._changeRow(change))),
      section("Sent", sent.map((message) => this._sentRow(message))),
      section("Timers", step.timers.map((text) => html("code", {}, text))),
      section("Read", certainReads.map((read) => this._readRow(read))),
      section("Read, unless skipped", uncertainReads.map((read) => this._readRow(read))),
      section(
        "Other evidence",
        otherFacts.map((
          fact,
        ) => [
          withCodeSpans(fact.text),
          " ",
          this._link(fact.step, `(step ${fact.step})`, "Go to that step"),
        ]),
      ),
    );
    this.effects.scrollTop = 0;
  }

  /**
   * A client runs none of the program, so offer the step that does.
   * @param {Step} step
   */
  _clientNote({ cause }) {
    const hasCode = Number.isInteger(this.record.byNumber.get(cause)?.path);
    const link = this._link(cause, `See the code of step ${cause}`, "Go to that step");
    return hasCode && html("p", {}, link, ", which led to this one.");
  }

  /**
   * @param {Fact} fact
   * @param {Step} step
   */
  _factRow(fact, step) {
    const { owner, record } = this;
    const seq = lastChange(record.trace, fact, step.count);
    if (seq < 0 || record.stepOfEvent(seq) === step) return withCodeSpans(fact.text);
    const item = fact.key === null ? "" : `${repr(fact.key)} in `;
    const name = `(last change of ${item}${fact.attribute})`;
    const title = "Go to the step that last changed it";
    return [withCodeSpans(fact.text), " ", jumpLink(name, title, () => owner.jumpToEvent(seq))];
  }

  /** @param {Step["changes"][number]} change */
  _changeRow({ name, before, after, previous }) {
    const oldValue = html("code", {}, before ?? "(not set)");
    return [
      html("code", {}, name, ": "),
      this._link(previous, oldValue, `Go to step ${previous}, which last changed it`) ?? oldValue,
      " → ",
      html("code", { class: "lk-new-value" }, after ?? "(deleted)"),
    ];
  }

  /** @param {Step["reads"][number]} read */
  _readRow({ name, value, writer }) {
    const text = html("code", {}, `${name} = ${value}`);
    // What a step writes itself is never a read, so this value rotted as the node restarted.
    if (writer === this.owner.step.number) return [text, html("small", {}, " after a disk fault")];
    const content = [text, html("small", {}, ` from step ${writer}`)];
    const link = this._link(writer, content, "Go to the step that last changed it");
    return link ?? (writer ? content : text);
  }

  /** @param {Step["sent"][number]} message */
  _sentRow({ text, receiver, received, dropped }) {
    let fate = `has not arrived by step ${this.record.total}`;
    if (received) fate = `arrives in step ${received}`;
    else if (dropped) fate = `lost: ${whyLost(dropped)}`;
    const content = [
      html("code", {}, text),
      ` to ${receiver} `,
      html("small", { class: classes(!received && dropped && "lk-step-fault") }, fate),
    ];
    return this._link(received, content, "Go to the step that receives it") ?? content;
  }

  /**
   * Create a link to a step, or return null if that step was not kept.
   * @param {number | null} number
   * @param {Child} content
   * @param {string} title
   */
  _link(number, content, title) {
    if (!this.record.byNumber.has(number)) return null;
    return jumpLink(content, title, () => this.owner.jumpToStep(number));
  }

  /**
   * @param {Step} step
   * @param {Excerpt[]} excerpts
   */
  _drawCode(step, excerpts) {
    const { code, record } = this;
    const [lastSource, lastLine] = record.paths[step.path]?.at(-1) ?? [];
    const functions = excerpts.map((excerpt) => {
      const hasRaised = step.error && excerpt.source === record.sources[lastSource];
      return functionListing(excerpt, hasRaised ? lastLine : null);
    });
    setChildren(code, functions);

    // Start at the top, unless the most important line would then be out of sight.
    /** @type {HTMLElement | null} */
    const line = code.querySelector(".lk-raised") ?? code.querySelector(".lk-ran");
    const top = line?.offsetTop ?? 0;
    code.scrollTop = top > code.clientHeight / 2 ? top - code.clientHeight / 3 : 0;
  }
}

/**
 * @param {Excerpt} excerpt
 * @param {number | null} raisingLine
 */
function functionListing({ source, first, last, ran }, raisingLine) {
  const lines = source.lines.slice(first - 1, last).map((text) => text ?? "");
  const indentation = lines[0].search(/\S/);
  const rows = lines.map((text, index) => {
    const number = first + index;
    const hasRun = ran.has(number);
    const code = text.slice(Math.min(indentation, text.search(/\S|$/)));
    // A line that wraps continues to the right of its own start.
    const style = `--lk-hang:${code.search(/\S|$/) + 2}ch`;
    return html(
      "div",
      { class: classes("lk-code-line", hasRun && "lk-ran", number === raisingLine && "lk-raised") },
      html("i", {}, number, hasRun && html("span", { class: "lk-said" }, " ran")),
      html("code", { style }, code),
    );
  });
  return html("div", {}, html("h2", {}, source.label), rows);
}

/**
 * @param {string} heading
 * @param {Child[]} rows Without any, there is no section.
 */
function section(heading, rows) {
  return rows.length > 0 && [html("h2", {}, heading), rows.map((row) => html("div", {}, row))];
}

/** @param {string} text */
function note(text) {
  return html("p", { class: "lk-note" }, withCodeSpans(text));
}
