/*
 * Splits the values that several nodes hold under one name into items, and finds what differs.
 *
 * An item differs if another node lacks it or has it in another order. `1` differs from `True` and
 * `"1"`, but not from `1.0`. If the nodes divide the keys of a dict among themselves, only a key
 * with different values counts.
 */
import { isCollection } from "../base/big_integers.js";
import { addTo } from "./indexes.js";
import { repr, withVisibleSpaces } from "../base/words.js";

/** @import { Value } from "../types.d.ts" */
/**
 * A word of a text, an item of a collection, or the whole of any other value. Equal items have the
 * same `id`, and two versions of a dict's item have the same `key`.
 * @typedef {{value: Value, format: Format, id: string, key: string}} Item
 */
/** @typedef {(value: Value, isExact: boolean, minLength: number) => string} Format As `repr`. */

/** A smaller dict is often one value, such as a ballot, and its marks cannot be too many. */
const MIN_OWN_ITEMS = 3;
const KEY_ORDER = new Intl.Collator("en", { numeric: true });
/** Fewer keys are sorted in well under a millisecond, but 10,000 take 50. */
const MIN_REMEMBERED_KEYS = 200;
/** @type {WeakMap<object, Item[]>} All values are compared again if any one of them changes. */
const itemsByCollection = new WeakMap();
/** @type {WeakMap<object, string>} The versions of a large value share nearly all their items. */
const identities = new WeakMap();

/** Sorts the keys of dicts, and remembers the order of large ones, which come again in each frame. */
export class KeySorter {
  /** @type {string[]} */
  _knownKeys = [];

  /** @param {Record<string, Value>} dict */
  keysOf(dict) {
    const keys = Object.keys(dict);
    if (keys.length < MIN_REMEMBERED_KEYS) return keys.sort(KEY_ORDER.compare);
    const select = () => this._knownKeys.filter((key) => Object.hasOwn(dict, key));
    const sortedKeys = select();
    if (sortedKeys.length === keys.length) return sortedKeys;
    // Sorting takes linear time for the part that is in order already.
    this._knownKeys = [...new Set([...this._knownKeys, ...keys])].sort(KEY_ORDER.compare);
    return select();
  }
}

/** An item after the comparison. It is formatted on request, since few of a long log's are shown. */
export class ComparedItem {
  /**
   * @param {Item} item
   * @param {boolean} differs
   */
  constructor(item, differs) {
    this._item = item;
    this.id = item.id;
    this.differs = differs;
  }

  /**
   * Return its text, which leaves out no digit or space if it differs.
   * @param {number} [minLength] As for `repr`.
   */
  text(minLength = Infinity) {
    return this._item.format(this._item.value, this.differs, minLength);
  }
}

/**
 * Return the items of each value. One differs if another value lacks it, or has it in another place
 * among the items that all values share.
 * @param {Value[]} values
 * @param {KeySorter} [sorter]
 */
export function compare(values, sorter = new KeySorter()) {
  // The items of 1, "1" and [1] would look the same, so different types are compared as wholes.
  const isMixed = new Set(values.filter((value) => value !== null).map(typeOf)).size > 1;
  const lists = values.map((value) =>
    isMixed ? sequenceItems([value], repr) : itemsOf(value, sorter)
  );
  const countsById = countBy(lists, "id");
  const isShared = (/** @type {Item} */ { id }) => countsById.get(id) === lists.length;
  const shared = lists.map((items) => items.filter(isShared));
  const misplaced = shared.flatMap((items) => items.filter(({ id }, i) => id !== shared[0][i].id));
  const misplacedIds = new Set(misplaced.map(({ id }) => id));

  // In a hash table, nearly every item is missing somewhere. Only two versions of one are news.
  const filledCount = lists.filter((items) => items.length).length;
  const mayHaveOwnItems = !shared[0]?.length && values.every(isDict) &&
    lists.filter((items) => items.length >= MIN_OWN_ITEMS).length > 1;
  const countsByKey = mayHaveOwnItems ? countBy(lists, "key") : null;
  const haveOwnItems = mayHaveOwnItems &&
    [...countsByKey.values()].every((count) => count < filledCount);

  /** @param {Item} item */
  const differs = (item) => {
    if (haveOwnItems) return countsById.get(item.id) < countsByKey.get(item.key);
    return !isShared(item) || misplacedIds.has(item.id);
  };
  return lists.map((items) => items.map((item) => new ComparedItem(item, differs(item))));
}

/**
 * @param {Item[][]} lists
 * @param {"id" | "key"} field
 */
function countBy(lists, field) {
  /** @type {Map<string, number>} */
  const counts = new Map();
  for (const items of lists) {
    for (const item of items) addTo(counts, item[field]);
  }
  return counts;
}

/** @param {Value} value */
function typeOf(value) {
  if (isDict(value)) return "dict";
  if (Array.isArray(value)) return "list";
  return typeof value === "string" ? "text" : "other";
}

/**
 * @param {string} word An empty one stands between two spaces.
 * @param {boolean} [isExact]
 */
function formatWord(word, isExact) {
  if (!isExact) return word;
  return word === "None" ? repr(word) : withVisibleSpaces(word || " ");
}

/** @param {Value} value */
function isDict(value) {
  return isCollection(value) && !Array.isArray(value) && !value.$;
}

/**
 * @param {Value} value
 * @param {KeySorter} sorter
 * @returns {Item[]}
 */
function itemsOf(value, sorter) {
  if (value && typeof value === "string") return sequenceItems(value.split(" "), formatWord);
  if (!isCollection(value) || value.$) return sequenceItems([value], repr);
  if (!itemsByCollection.has(value)) {
    const items = Array.isArray(value) ? sequenceItems(value, repr) : dictItems(value, sorter);
    itemsByCollection.set(value, items);
  }
  return itemsByCollection.get(value);
}

/**
 * @param {Value[]} values
 * @param {Format} format
 */
function sequenceItems(values, format) {
  const occurrences = new Map();
  return values.map((value) => {
    const content = identify(value);
    const earlierCount = occurrences.get(content) ?? 0;
    occurrences.set(content, earlierCount + 1);
    const id = earlierCount ? `${content} ${earlierCount}` : content;
    return { value, format, id, key: id };
  });
}

/**
 * @param {Record<string, Value>} dict Its keys are sorted, so that equal items line up.
 * @param {KeySorter} sorter
 */
function dictItems(dict, sorter) {
  const keys = sorter.keysOf(dict);
  /** @type {Format} */
  const format = (key, isExact, minLength) =>
    `${isExact ? withVisibleSpaces(key) : key}: ${repr(dict[key], isExact, minLength)}`;
  return keys.map((key) => ({ value: key, format, id: identifyItem(dict, key), key }));
}

/**
 * Return a text that is the same for equal values, in whatever order their dicts were filled.
 * @param {Value} value
 * @returns {string}
 */
function identify(value) {
  if (!isCollection(value)) return typeof value === "string" ? JSON.stringify(value) : `${value}`;
  let identity = identities.get(value);
  if (identity === undefined) {
    identity = Array.isArray(value)
      ? `[${value.map(identify)}]`
      : `{${Object.keys(value).sort().map((key) => identifyItem(value, key))}}`;
    identities.set(value, identity);
  }
  return identity;
}

/**
 * @param {Record<string, Value>} dict
 * @param {string} key
 */
function identifyItem(dict, key) {
  return `${key.length}:${key}${identify(dict[key])}`;
}
