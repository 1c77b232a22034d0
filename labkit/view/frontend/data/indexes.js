/* Helpers for the indexes that views build with `gather`, and for looking things up in them. */
import { upperBound } from "../base/numbers.js";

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
