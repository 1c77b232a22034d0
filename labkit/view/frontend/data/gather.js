/* Helps views read a trace, with incremental indexes. */

/** @import { Trace } from "./trace.js" */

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
