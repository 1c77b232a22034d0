/* Turns values, events and the templates of captions into text. */
import { BigInteger, isCollection } from "./big_integers.js";
import { DROP_REASONS, EVENT_TEXTS, WAIT_REASONS } from "./kinds.js";

/** @import { Trace } from "../data/trace.js" */
/** @import { Phrase, Value } from "../types.d.ts" */

// Longer lists of nodes are replaced by their number, or cut short.
const MAX_NODES_IN_GROUP = 6;
const MAX_RECEIVERS = 4;
const MAX_NAMES_IN_PHRASE = 5;

/** The description of a step ends after this many clauses. */
const MAX_CLAUSES = 7;

/** No place that shortens a value shows this many characters of it. */
export const MAX_EXCERPT_LENGTH = 1000;

export const SIGNIFICANT_DIGITS = 6;
export const ROUNDING_MARK = "≈";
// Outside this range, Python writes a float with an exponent.
const MIN_POSITIONAL = 1e-4;
const MIN_EXPONENTIAL = 1e16;

/** CJK and fullwidth characters, which are nearly twice as wide as Latin letters. */
const WIDE_CHARACTER = /[\u2e80-\u9fff\uf900-\ufaff\uff00-\uff60]/;

/** Fields that identify a request but do not say what it asks for. */
const BOOKKEEPING_FIELDS = new Set(["serial", "id", "client", "request", "seq"]);

/**
 * @param {number} time
 * @param {number} [digits] After the decimal point.
 */
export function formatSeconds(time, digits = 3) {
  return `${time.toFixed(digits)} s`;
}

/**
 * Return "1 node", "2 nodes" and so on.
 * @param {number} count
 * @param {string} noun
 */
export function plural(count, noun) {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/**
 * Write a number, with "≈" if it is rounded, as `number_text` in shortening.py does.
 * @param {number} number
 * @param {number} [maxDigits] Significant ones. All digits before the point are written anyway.
 */
export function formatNumber(number, maxDigits = SIGNIFICANT_DIGITS) {
  if (!number || !Number.isFinite(number)) return String(number);
  const size = Math.abs(number);
  const wholeDigits = size < MIN_EXPONENTIAL ? String(Math.trunc(size)).length : 0;
  const rounded = Number(number.toPrecision(Math.max(maxDigits, wholeDigits)));
  const isPositional = MIN_POSITIONAL <= Math.abs(rounded) && Math.abs(rounded) < MIN_EXPONENTIAL;
  const text = isPositional ? String(rounded) : rounded.toExponential().replace(/e-(\d)$/, "e-0$1");
  return rounded === number ? text : ROUNDING_MARK + text;
}

/**
 * Format a value as Python would, with a message as a call of its class.
 * @param {Value} value
 * @param {boolean} [isExact] Whether to show every digit of a float, and every space of a text.
 * @param {number} [minLength] Items that would begin after this many characters may be left out.
 * @returns {string}
 */
export function repr(value, isExact = false, minLength = Infinity) {
  if (value === null || value === undefined) return "None";
  if (value === true) return "True";
  if (value === false) return "False";
  if (value instanceof BigInteger || Number.isSafeInteger(value)) return String(value);
  if (typeof value === "number") {
    if (!isExact) return formatNumber(value);
    return Math.abs(value) > Number.MAX_SAFE_INTEGER ? value.toExponential() : String(value);
  }
  if (typeof value === "string") {
    const text = isExact ? withVisibleSpaces(value) : value;
    return text.includes("'") ? JSON.stringify(text) : `'${text.replaceAll("\n", "\\n")}'`;
  }
  const inner = (/** @type {Value} */ item) => repr(item, isExact, minLength);
  /** @type {(items: Value[], format: (item: Value) => string) => string} */
  const join = (items, format) => formatFirst(items, format, minLength).join(", ");
  if (Array.isArray(value)) return `[${join(value, inner)}]`;
  if (value.$) {
    const fields = join(messageFields(value), ([name, field]) => `${name}=${inner(field)}`);
    return `${value.$}(${fields})`;
  }
  return `{${join(Object.keys(value), (key) => `${inner(key)}: ${inner(value[key])}`)}}`;
}

/**
 * Return the `repr` of a value, cut to a length. Only that much of a large value is formatted.
 * @param {Value} value
 * @param {number} [maxLength]
 */
export function excerpt(value, maxLength = MAX_EXCERPT_LENGTH) {
  return truncate(repr(value, false, MAX_EXCERPT_LENGTH), maxLength);
}

/**
 * Format items until their texts together are longer than `minLength`.
 * @template Item
 * @param {Item[]} items
 * @param {(item: Item) => string} format
 * @param {number} minLength
 */
export function formatFirst(items, format, minLength) {
  const texts = [];
  for (let length = 0; length <= minLength && texts.length < items.length;) {
    texts.push(format(items[texts.length]));
    length += texts.at(-1).length;
  }
  return texts;
}

/**
 * Replace the characters that a page would collapse or hide.
 * @param {string} text
 */
export function withVisibleSpaces(text) {
  return text.replace(/^ | $|(?<= ) | (?= )/g, "␣").replace(/(?! )[\s\p{C}]/gu, (character) => {
    const code = character.codePointAt(0).toString(16).padStart(4, "0");
    return { "\n": "\\n", "\t": "\\t" }[character] ?? `\\u${code}`;
  });
}

/**
 * Format a value for a small space. A string has no quotes, and a long list or dictionary is
 * replaced by its size.
 * @param {Value} value
 * @param {number} [maxLength]
 */
export function brief(value, maxLength = 22) {
  if (value === null || value === undefined) return "—";
  if (typeof value === "string") return truncate(value.replaceAll("\n", " "), maxLength);
  const text = excerpt(value);
  if (text.length <= maxLength || !isCollection(value)) return text;
  if (Array.isArray(value)) return plural(value.length, "item");
  if (!value.$) return plural(Object.keys(value).length, "key");
  return truncate(text, maxLength);
}

/**
 * Cut a text to a length, ending it with "…", but not inside a number: "50…" is no way to show 500.
 * A wide character counts as two.
 * @param {string} text
 * @param {number} maxLength
 */
export function truncate(text, maxLength) {
  if (!WIDE_CHARACTER.test(text)) {
    if (text.length <= maxLength) return text;
    const kept = text.slice(0, maxLength - 1);
    const isInNumber = /^\.?\d/.test(text.slice(kept.length));
    return `${isInNumber ? kept.replace(/≈?\d[\d.]*$/, "") : kept}…`;
  }
  const characters = [...text];
  let length = 0;
  for (const [index, character] of characters.entries()) {
    length += WIDE_CHARACTER.test(character) ? 2 : 1;
    if (length > maxLength) return `${characters.slice(0, Math.max(0, index - 1)).join("")}…`;
  }
  return text;
}

/**
 * Shorten a name by leaving out its middle, because names such as "replica-12" differ at the end.
 * @param {string} id
 * @param {number} maxLength
 */
export function shortName(id, maxLength) {
  if (id.length <= maxLength) return id;
  const keptLength = maxLength - 1;
  const headLength = Math.ceil(keptLength * 0.55);
  const tailLength = Math.max(0, keptLength - headLength);
  return `${id.slice(0, headLength)}…${id.slice(id.length - tailLength)}`;
}

/**
 * Return the fields of a message. A plain value counts as one field named "value".
 * @param {Value} message
 * @returns {[string, Value][]}
 */
export function messageFields(message) {
  if (message == null) return [];
  if (!isCollection(message) || Array.isArray(message)) return [["value", message]];
  return Object.entries(message).filter(([name]) => name !== "$");
}

/**
 * Format a request as its type and its arguments: "Put x 3".
 * @param {Value} request
 */
export function formatCall(request) {
  return [request?.$, formatArguments(request)].filter(Boolean).join(" ");
}

/**
 * Format the values in a request, without its bookkeeping fields unless it has no others: "x 3".
 * @param {Value} request
 */
export function formatArguments(request) {
  if (!isCollection(request)) return formatUnquoted(request);
  if (Array.isArray(request)) return request.map(formatUnquoted).join(" ");
  const fields = messageFields(request);
  const telling = fields.filter(([name]) => !BOOKKEEPING_FIELDS.has(name));
  return (telling.length ? telling : fields).map(([, value]) => formatUnquoted(value)).join(" ");
}

/** @param {Value} value */
function formatUnquoted(value) {
  return typeof value === "string" ? value : repr(value);
}

/**
 * Explain why a message was dropped.
 * @param {string | null} reason The data of the "drop" event.
 */
export function whyLost(reason) {
  return DROP_REASONS[reason] ?? reason ?? "lost";
}

/**
 * Format the sides of a partition: "n1 n2 | n3".
 * @param {string[][]} groups
 */
export function formatGroups(groups) {
  return groups
    .map((group) => (group.length > MAX_NODES_IN_GROUP ? `${group.length} nodes` : group.join(" ")))
    .join(" | ");
}

/**
 * Describe an event in a short clause, or return "" if it sets or cancels a timer. A clause about a
 * node's response, such as a send, omits the node, because the clause before it has named it.
 * @param {Trace} trace
 * @param {number} seq
 * @returns {string}
 */
export function describeEvent(trace, seq) {
  return rewordTwins(eventClause(trace, seq));
}

/**
 * @param {Trace} trace
 * @param {number} seq
 */
function eventClause(trace, seq) {
  const node = trace.node[seq];
  const peer = trace.peer[seq];
  const data = trace.data[seq];
  const kind = trace.kind[seq];
  switch (kind) {
    case "start":
      return trace.id[seq] > 1 ? `${node} restarts` : `${node} starts`;
    case "send":
      return `sends ${trace.name(seq)} to ${peer}`;
    case "deliver":
      return `${node} receives ${trace.name(seq)} from ${peer}`;
    case "drop":
      return givenText(trace, seq) + (data === "loss" ? "" : `: ${whyLost(data)}`);
    case "wait":
      return `${trace.name(seq)} from ${peer} to ${node} waits: ${WAIT_REASONS[data] ?? data}`;
    case "retime":
      if (data === "deliver") return givenText(trace, seq);
      return `${givenText(trace, seq)} until ${formatSeconds(trace.due[seq])}`;
    case "corrupt":
      return `${givenText(trace, seq)}: it is now ${excerpt(data, 60)}`;
    case "set":
    case "cancel":
      return "";
    case "state":
      return Object.entries(data)
        .map(([name, value]) => `${name} = ${excerpt(value, 60)}`)
        .join(", ");
    case "disk":
      return `writes ${Object.keys(data).join(", ")} to disk`;
    case "note":
      return `notes “${truncate(String(data), 80)}”`;
    case "error":
      return `${node} fails: ${data.error}`;
    case "invoke":
      return `${node} asks ${peer} for ${brief(data, 40)}`;
    case "ok":
      return `${node} gets ${brief(data, 40)}`;
    default:
      return givenText(trace, seq);
  }
}

/**
 * Fill in the wording that the engine gives an event: in the trace, or else in its table of kinds.
 * @param {Trace} trace
 * @param {number} seq
 */
function givenText(trace, seq) {
  const template = trace.text[seq] ?? EVENT_TEXTS[trace.kind[seq]] ?? trace.kind[seq];
  return template.replace(/\{(node|peer|data|message)\}/g, (_, name) => {
    if (name === "node") return trace.node[seq];
    if (name === "peer") return trace.peer[seq];
    return name === "message" ? trace.name(seq) : trace.data[seq];
  });
}

/**
 * Describe a step in one sentence. All sends of one message type share a clause.
 * @param {Trace} trace
 * @param {[number, number]} step The step's first seq, and one past its last.
 */
export function describeStep(trace, [from, to]) {
  /** @type {string[]} */
  const clauses = [];
  /** @type {Map<string, {clauseIndex: number, receivers: string[]}>} */
  const sendsByType = new Map();

  for (let seq = from; seq < to && clauses.length < MAX_CLAUSES; seq += 1) {
    if (trace.kind[seq] === "send") {
      const type = trace.name(seq);
      if (!sendsByType.has(type)) {
        sendsByType.set(type, { clauseIndex: clauses.length, receivers: [] });
      }
      const { clauseIndex, receivers } = sendsByType.get(type);
      receivers.push(trace.peer[seq]);
      const receiversText = receivers.length > MAX_RECEIVERS
        ? `${receivers.length} nodes`
        : receivers.join(", ");
      clauses[clauseIndex] = `sends ${type} to ${receiversText}`;
    } else if (deservesClause(trace, seq, from)) {
      clauses.push(describeEvent(trace, seq));
    }
  }
  return clauses.filter(Boolean).join("; ");
}

/**
 * Return whether the description of a step mentions an event.
 * @param {Trace} trace
 * @param {number} seq
 * @param {number} stepStart
 */
function deservesClause(trace, seq, stepStart) {
  switch (trace.kind[seq]) {
    case "set":
    case "cancel":
    case "duplicate":
      return false;
    case "crash": // After an exception, the clause "n1 fails" has said it already.
      return trace.kind[seq - 1] !== "error";
    case "drop": // A loss is mentioned only if an earlier step sent the message.
      return trace.match[seq] < stepStart;
    default:
      return true;
  }
}

/**
 * Fill in a caption's template. "{}" takes the next value. "(s)" becomes "s" unless the value
 * before it is 1. A list becomes "n1, n2 and n3".
 * @param {Phrase} phrase
 */
export function formatPhrase([template = "", ...values]) {
  let nextIndex = 0;
  /** @type {unknown} */
  let lastValue = null;
  const sentence = template.replace(/\{\}|\(s\)/g, (placeholder) => {
    if (placeholder === "(s)") return lastValue === 1 ? "" : "s";
    lastValue = values[nextIndex];
    nextIndex += 1;
    return Array.isArray(lastValue) ? joinNames(lastValue.map(String)) : String(lastValue);
  });
  return rewordTwins(sentence);
}

/**
 * Make the possessive of a twin's id readable: that of n1' becomes "n1's twin's".
 * @param {string} text
 */
function rewordTwins(text) {
  return text.replaceAll(/(?<=\w)''s\b/g, "'s twin's");
}

/**
 * Join names as in "n1, n2 and n3". A long list ends in "and 4 others".
 * @param {string[]} names
 */
function joinNames(names) {
  const otherCount = names.length - MAX_NAMES_IN_PHRASE;
  const items = otherCount > 1
    ? [...names.slice(0, MAX_NAMES_IN_PHRASE), `${otherCount} others`]
    : names;
  const allButLast = items.slice(0, -1).join(", ");
  return [allButLast, items.at(-1)].filter(Boolean).join(" and ");
}
