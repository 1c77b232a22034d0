/* Helpers for the indexes that views build with `gather`, and for looking things up in them. */
import { gather } from "./gather.js";
import { upperBound } from "../base/numbers.js";

/** @import { Index } from "./gather.js" */
/** @import { Trace } from "./trace.js" */

/**
 * The subclasses that `gatherWith` has made, by base class and argument.
 * @type {Map<object, Map<string, new () => Index>>}
 */
const boundClasses = new Map();

/**
 * Like `gather`, for an index class whose constructor takes an argument, such as an attribute's
 * name. `gather` keeps one instance of each class, so each argument gets a subclass of its own.
 * @template {Index} T
 * @template Argument
 * @param {Trace} trace
 * @param {new (argument: Argument) => T} IndexClass
 * @param {Argument} argument Any JSON value.
 * @returns {T}
 */
export function gatherWith(trace, IndexClass, argument) {
  const Base = /** @type {new (argument: Argument) => Index} */ (IndexClass);
  const createBoundClass = () =>
    class extends Base {
      constructor() {
        super(argument);
      }
    };
  const classesByArgument = getOrCreate(boundClasses, IndexClass, () => new Map());
  const BoundClass = getOrCreate(classesByArgument, JSON.stringify(argument), createBoundClass);
  return /** @type {T} */ (gather(trace, BoundClass));
}

/**
 * Return a map's value for a key. If there is none, create it first.
 * @template Key, Item
 * @param {Map<Key, Item>} map
 * @param {Key} key
 * @param {() => NoInfer<Item>} create
 * @returns {Item}
 */
export function getOrCreate(map, key, create) {
  if (!map.has(key)) map.set(key, create());
  return map.get(key);
}

/**
 * Append an item to the list that a map has for a key.
 * @template Key, Item
 * @param {Map<Key, Item[]>} map
 * @param {Key} key
 * @param {Item} item
 */
export function appendTo(map, key, item) {
  const list = map.get(key);
  if (list) list.push(item);
  else map.set(key, [item]);
}

/**
 * Add to the total that a map has for a key.
 * @template Key
 * @param {Map<Key, number>} map
 * @param {Key} key
 * @param {number} [amount]
 */
export function addTo(map, key, amount = 1) {
  map.set(key, (map.get(key) ?? 0) + amount);
}

/**
 * Return how many of the given events are among the first `count` events of the trace.
 * @param {number[]} seqs In ascending order.
 * @param {number} count
 */
export function countHappened(seqs, count) {
  return upperBound(seqs, count - 1);
}

/**
 * Return the last change that is among the first `count` events of the trace, if any.
 * @template {{seq: number}} Change
 * @param {Change[]} changes In ascending order.
 * @param {number} count
 * @returns {Change | undefined}
 */
export function latestChange(changes, count) {
  return changes[upperBound(changes, count - 1, (change) => change.seq) - 1];
}
