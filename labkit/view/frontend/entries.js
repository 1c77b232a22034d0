/* Entries of a replicated log, whatever they are made of. */
import { formatArguments, formatCall, messageFields, repr } from "./words.js";

/** What an entry without a command says. */
export const NOTHING = "·";

/** The entries of a log; none if a program keeps them on its disk together with the number of those before them.
 * @param {any} log @returns {any[]} */
export function entriesOf(log) {
  const together = Array.isArray(log) && typeof log[0] === "number" && Array.isArray(log.at(-1));
  return Array.isArray(log) && !together ? log : [];
}

/** @param {any} entry @returns {number | null} */
export function termOf(entry) {
  if (typeof entry?.term === "number") return entry.term;
  return Array.isArray(entry) && typeof entry[0] === "number" && entry.length > 1 ? entry[0] : null;
}

/** What an entry says, without its term and its bookkeeping: "x = 3", "Get x". @param {any} entry @returns {string} */
export function commandOf(entry) {
  if (entry === null || typeof entry !== "object") return repr(entry);
  if (Array.isArray(entry)) {
    return termOf(entry) === null ? formatArguments(entry) : formatArguments(entry.slice(1));
  }
  if ("command" in entry) {
    if (entry.command?.command) {
      return commandOf(entry.command); /* a request, which has the command in it */
    }
    return entry.command === null
      ? NOTHING
      : assignment(entry.command) ?? formatCall(entry.command);
  }
  const { term: _term, index: _index, ...rest } = entry;
  return assignment(rest) ?? formatCall(rest);
}

/** @param {any} command @returns {string | null} */
function assignment(command) {
  const { key, value } = Object.fromEntries(messageFields(command));
  return key === undefined || value === undefined
    ? null
    : `${formatArguments(key)}=${formatArguments(value)}`;
}
