/* Reads the entries of a replicated log, in any of the shapes that programs give them. */
import { formatArguments, formatCall, messageFields, repr } from "../base/words.js";

/** @import { Value } from "../types.d.ts" */

/** The text of an entry without a command. */
export const NO_COMMAND = "·";

/**
 * Return the entries of a log. Some programs store a compacted log on disk in the form
 * [number of discarded entries, ..., remaining entries]. For that form the result is empty.
 * @param {Value} log
 * @returns {Value[]}
 */
export function entriesOf(log) {
  if (!Array.isArray(log)) return [];
  const isCompacted = typeof log[0] === "number" && Array.isArray(log.at(-1));
  return isCompacted ? [] : log;
}

/**
 * Return an entry's field `term`, or the first item of a tuple such as (term, command).
 * @param {Value} entry
 * @returns {number | null}
 */
export function termOf(entry) {
  if (typeof entry?.term === "number") return entry.term;
  if (Array.isArray(entry) && entry.length > 1 && typeof entry[0] === "number") return entry[0];
  return null;
}

/**
 * Format an entry's command, without its term and its bookkeeping: "x=3" or "Get x".
 * @param {Value} entry
 * @returns {string}
 */
export function commandOf(entry) {
  if (entry === null || typeof entry !== "object") return repr(entry);
  if (Array.isArray(entry)) return formatArguments(termOf(entry) === null ? entry : entry.slice(1));
  if (!("command" in entry)) {
    const { term: _term, index: _index, ...command } = entry;
    return formatCommand(command);
  }
  if (entry.command === null) return NO_COMMAND;
  // The entry may hold a client's request, which in turn holds the command.
  if (entry.command?.command) return commandOf(entry.command);
  return formatCommand(entry.command);
}

/**
 * Format a command as "x=3" or "x+=3" if it has a key and a value, and otherwise as a call.
 * @param {Value} command
 */
function formatCommand(command) {
  const { key, value } = Object.fromEntries(messageFields(command));
  if (key === undefined || value === undefined) return formatCall(command);
  const operator = String(command.$).toLowerCase() === "append" ? "+=" : "=";
  return `${formatArguments(key)}${operator}${formatArguments(value)}`;
}
