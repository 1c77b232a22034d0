/* Values and links as the step panel shows them, beside lines of code and below them. */
import { classes, html, jumpLink, setAttribute, setChildren } from "../../base/dom.js";
import { isRead, wasLostInCrash } from "./calls.js";
import { tokensOf } from "./python.js";

/** @import { Child } from "../../types.d.ts" */
/** @import { LineValue } from "./calls.js" */
/** @import { Debugger } from "./debugger.js" */
/** @import { Step } from "./record.js" */

/** Half a line of the panel in a notebook. With longer values, the code is hard to find. */
const MAX_VALUE_LENGTH = 44;
/** What a line writes or returns is worth more room. */
const MAX_RESULT_LENGTH = 70;
const CLOSING_BRACKETS = new Map([["(", ")"], ["[", "]"], ["{", "}"]]);

/**
 * Create a link to a step. If that step cannot be opened, return its content as plain text.
 * @param {Debugger} owner
 * @param {number} number
 * @param {Child} content
 * @param {string} [place] The value whose line the step opens at.
 * @returns {Child}
 */
export function stepLink(owner, number, content, place) {
  if (!owner.record.canOpen(number)) return content;
  const title = place ? `Go to step ${number}, which wrote ${place}` : `Go to step ${number}`;
  return jumpLink(content, title, () => owner.jumpToStep(number, place));
}

/**
 * Create a button that opens and closes something.
 * @param {Child} content
 * @param {object} options
 * @param {string} options.kind The button's CSS class.
 * @param {string} options.title
 * @param {boolean} [options.isOpen]
 * @param {(isOpen: boolean) => void} options.ontoggle
 */
export function toggle(content, { kind, title, isOpen = false, ontoggle }) {
  const onclick = () => {
    isOpen = !isOpen;
    setAttribute(element, "aria-expanded", isOpen);
    ontoggle(isOpen);
  };
  const attributes = { type: "button", class: kind, title, "aria-expanded": `${isOpen}`, onclick };
  const element = html("button", attributes, content);
  return element;
}

/**
 * Show a value. If it is abbreviated, a click opens it in place.
 * @param {string | null} text
 * @param {object} [options]
 * @param {string} [options.fullText] By default the text itself.
 * @param {number} [options.maxLength]
 */
export function valueText(text, { fullText, maxLength = MAX_VALUE_LENGTH } = {}) {
  const whole = fullText || (text ?? "");
  const short = abbreviate(text ?? "", maxLength);
  if (short === whole) return html("code", {}, whole);

  const shortParts = short.split(/(…)/).map((part) => part === "…" ? html("u", {}, part) : part);
  const code = html("code", {}, shortParts);
  /** @param {boolean} isOpen */
  const ontoggle = (isOpen) => setChildren(code, isOpen ? whole : shortParts);
  return toggle(code, { kind: "lk-abbreviated", title: "Show or hide the whole value", ontoggle });
}

/**
 * Cut a value after one of its items, and never inside a number.
 * @param {string} text
 * @param {number} maxLength
 */
function abbreviate(text, maxLength) {
  if (text.length <= maxLength) return text;
  // Without any item, a string is cut.
  let short = `${text.slice(0, maxLength).replace(/[\d.]*$/, "")}…`;
  let length = 0;
  let closers = "";
  for (const { text: token } of tokensOf(text)) {
    length += token.length;
    const closer = CLOSING_BRACKETS.get(token);
    // The first bracket is always kept, with the name of a class before it.
    const isOpening = /^[\w.]*[([{]?$/.test(text.slice(0, length));
    if (length > maxLength && !isOpening) break;
    if (closer) closers = closer + closers;
    else if (token === closers[0]) closers = closers.slice(1);
    if (closer && isOpening) short = `${text.slice(0, length)}…${closers}`;
    if (token === "," && text[length - 2] !== "…") short = `${text.slice(0, length)} …${closers}`;
  }
  return short;
}

/**
 * Show the name of a value. That of a part of the node's state leads to its history.
 * @param {Debugger} owner
 * @param {string | null} name
 * @param {string | null} place
 */
function valueName(owner, name, place) {
  const bareName = (name ?? "").replace(/^self\./, "");
  const shortName = isLocal(owner.step, bareName) ? name ?? "" : bareName;
  if (!place) return html("span", { class: "lk-value-name" }, shortName);
  return html("button", {
    type: "button",
    class: "lk-value-name lk-place",
    title: `List the steps that wrote or read ${place}`,
    "aria-label": `History of ${place}`,
    onclick: () => owner.showHistory(owner.step.node, place),
  }, shortName);
}

/**
 * Return whether a step has a local variable, which `self.` then tells from an attribute.
 * @param {Step} step
 * @param {string} name
 */
function isLocal({ invocations }, name) {
  return invocations.some((invocation) =>
    [invocation.arguments, ...invocation.visits.map(({ values }) => values)].some((values) =>
      values.some((value) => value.name === name)
    )
  );
}

/**
 * Show a value that was read, written or returned, with its links.
 * @param {Debugger} owner
 * @param {Partial<LineValue>} value
 * @param {Child} [remark]
 */
export function valueChip(owner, value, remark) {
  const { name, text, full_text: fullText, use, place, writer, before, changes } = value;
  const maxLength = isRead(value) ? MAX_VALUE_LENGTH : MAX_RESULT_LENGTH;
  const isReplaced = typeof before === "string" && before !== text;
  const isChange = place && (isReplaced || changes);
  // Other code may have changed a local's contents since it was assigned.
  const writerText = place || name === "inbox" ? `step ${writer}` : `assigned in step ${writer}`;
  const kind = classes(
    "lk-value-chip",
    use === "write" && "lk-write",
    isChange && "lk-state-change",
    use === "return" && "lk-return",
  );
  return html(
    "span",
    { class: kind },
    use === "write" && html("span", { class: "lk-said" }, "writes "),
    use === "return"
      ? html("span", { class: "lk-value-name" }, "returns")
      : valueName(owner, name, place),
    " ",
    isReplaced && html("span", {}, valueText(before), " → "),
    use === "write" && !isReplaced && "= ",
    valueText(text, { fullText, maxLength }),
    writer ? [" ", html("small", {}, stepLink(owner, writer, writerText, place || name))] : null,
    remark ? [" ", html("small", {}, remark)] : null,
  );
}

/**
 * Show one of the changes of the selected step.
 * @param {Debugger} owner
 * @param {Step["changes"][number]} change
 */
export function changeChip(owner, change) {
  const { name, before, after, is_rot: isRot } = change;
  const value = { name, place: name, text: after ?? "(deleted)", use: "write", changes: [change] };
  if (isRot) return valueChip(owner, { ...value, before }, "before this code ran");
  // A new timer, for example, has the same text as the one that the crash has ended.
  if (before === after || !wasLostInCrash(change, owner.step)) {
    return valueChip(owner, { ...value, before });
  }
  return valueChip(owner, value, ["(was ", valueText(before), " before the crash)"]);
}
