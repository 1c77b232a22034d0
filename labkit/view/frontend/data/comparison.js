/* Splits the values that several nodes hold under one name into items, and finds what differs. */
import { repr } from "../base/words.js";

/** @import { Value } from "../types.d.ts" */

/** A shorter collection is often one value, such as a ballot, and its marks cannot be too many. */
const MIN_OWN_ITEMS = 3;

/**
 * A word of a text, an item of a collection, or the whole of any other value.
 * @typedef {object} Item
 * @property {string} text
 * @property {string} key Unique within its value. It is the same for two versions of a dict's item.
 * @property {string} id It is the same for equal items.
 */

/** @type {WeakMap<object, Item[]>} A column is compared again if any one of its values changes. */
const itemsByCollection = new WeakMap();

/**
 * Return the items of each value. One differs if another value lacks it, or has it in another place
 * among the items that all values share.
 * @param {Value[]} values
 * @returns {{text: string, differs: boolean}[][]}
 */
export function compare(values) {
  const lists = values.map(itemsOf);
  const holdersById = countHolders(lists, "id");
  const holdersByKey = countHolders(lists, "key");
  /** @param {Item} item */
  const isShared = ({ id }) => holdersById.get(id) === lists.length;
  const misplacedIds = findMisplaced(
    lists.filter((_, i) => isSequence(values[i])).map((items) => items.filter(isShared)),
  );

  // In a hash table, nearly every item is missing somewhere. Only two versions of one are news.
  const filledCount = lists.filter((items) => items.length).length;
  const haveOwnItems = values.every((value) => typeof value === "object") &&
    lists.filter((items) => items.length >= MIN_OWN_ITEMS).length > 1 &&
    ![...holdersByKey.values()].includes(filledCount);

  /** @param {Item} item */
  const differs = (item) => {
    if (haveOwnItems) return holdersById.get(item.id) < holdersByKey.get(item.key);
    return !isShared(item) || misplacedIds.has(item.id);
  };
  return lists.map((items) => items.map((item) => ({ text: item.text, differs: differs(item) })));
}

/** @param {Value} value */
function isSequence(value) {
  return Array.isArray(value) || typeof value === "string";
}

/**
 * @param {Item[][]} lists
 * @param {"id" | "key"} field
 */
function countHolders(lists, field) {
  /** @type {Map<string, number>} */
  const counts = new Map();
  for (const item of lists.flat()) counts.set(item[field], (counts.get(item[field]) ?? 0) + 1);
  return counts;
}

/**
 * Return the ids of the items that do not have the same place in all lists.
 * @param {Item[][]} lists They have the same items.
 */
function findMisplaced(lists) {
  const misplaced = lists.flatMap((items) => items.filter(({ id }, i) => id !== lists[0][i].id));
  return new Set(misplaced.map(({ id }) => id));
}

/**
 * @param {Value} value
 * @returns {Item[]}
 */
function itemsOf(value) {
  if (value && typeof value === "string") return sequenceItems(value.split(" "), String);
  if (value === null || typeof value !== "object" || value.$) {
    return [{ text: repr(value), key: "", id: identify(value) }];
  }
  if (!itemsByCollection.has(value)) {
    const items = Array.isArray(value) ? sequenceItems(value, repr) : dictItems(value);
    itemsByCollection.set(value, items);
  }
  return itemsByCollection.get(value);
}

/**
 * @param {Value[]} values
 * @param {(value: Value) => string} format
 */
function sequenceItems(values, format) {
  /** @type {Map<string, number>} */
  const occurrences = new Map();
  return values.map((value) => {
    const content = identify(value);
    occurrences.set(content, (occurrences.get(content) ?? 0) + 1);
    const id = `${content} ${occurrences.get(content)}`;
    return { text: format(value), key: id, id };
  });
}

/** @param {Record<string, Value>} dict */
function dictItems(dict) {
  return Object.entries(dict).map(([key, value]) => ({
    text: `${key}: ${repr(value)}`,
    key,
    id: identify([key, value]),
  }));
}

/**
 * Return a text that is the same for equal values, in whatever order their dicts were filled.
 * @param {Value} value
 * @returns {string}
 */
function identify(value) {
  if (value === null || typeof value !== "object") return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(identify)}]`;
  return `{${Object.entries(value).map(identify).sort()}}`;
}
