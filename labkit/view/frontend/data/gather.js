/* Helps views read a trace: finds attributes by their meaning, and builds incremental indexes. */

/** @import { Trace } from "./trace.js" */
/** @import { Value, Values } from "../types.d.ts" */

/**
 * For each meaning, the attribute names that are recognized, in order of preference. A node class
 * that uses another name declares it: `drawn = {"tokens": "positions"}`.
 * @type {Record<string, string[]>}
 */
export const CONVENTIONAL_NAMES = {
  tokens: ["tokens"],
  keys: ["keys"],
  space: ["ring_size"],
};

/**
 * Return the name of a node's attribute with a given meaning, or null if it has none.
 * @param {Trace} trace
 * @param {string} id The node.
 * @param {Values} attributes The node's attributes.
 * @param {string} meaning A key of CONVENTIONAL_NAMES, such as "tokens".
 */
export function attributeName(trace, id, attributes, meaning) {
  const declaredName = trace.drawn[id]?.[meaning];
  if (declaredName !== undefined) return declaredName in attributes ? declaredName : null;
  return CONVENTIONAL_NAMES[meaning].find((name) => name in attributes) ?? null;
}

/**
 * Return the value of a node's attribute with a given meaning, or undefined if it has none.
 * @param {Trace} trace
 * @param {string} id The node.
 * @param {Values} attributes The node's attributes.
 * @param {string} meaning A key of CONVENTIONAL_NAMES, such as "tokens".
 * @returns {Value}
 */
export function readAttribute(trace, id, attributes, meaning) {
  const name = attributeName(trace, id, attributes, meaning);
  return name === null ? undefined : attributes[name];
}

/**
 * An object that summarizes a trace. Its `take` method is called once for each event, in order.
 * @typedef {{take: (trace: Trace, seq: number) => void}} Index
 */

/**
 * For each trace and each class of index, its instance and the number of events that it has taken.
 * @type {WeakMap<Trace, Map<new () => Index, {index: Index, count: number}>>}
 */
const indexesByTrace = new WeakMap();

/**
 * Return a trace's instance of an index class, after passing any new events to its `take` method.
 * The index sees each event once, in order, so a view never has to scan the trace while it draws.
 * @template {Index} T
 * @param {Trace} trace
 * @param {new () => T} IndexClass
 * @returns {T}
 */
export function gather(trace, IndexClass) {
  if (!indexesByTrace.has(trace)) indexesByTrace.set(trace, new Map());
  const indexes = indexesByTrace.get(trace);
  if (!indexes.has(IndexClass)) indexes.set(IndexClass, { index: new IndexClass(), count: 0 });

  const entry = indexes.get(IndexClass);
  while (entry.count < trace.length) {
    entry.index.take(trace, entry.count);
    entry.count += 1;
  }
  return /** @type {T} */ (entry.index);
}
