/*
 * The elements at the nodes and the tags on the messages, over time.
 * labkit/view/director/drawing_rows.py describes the rows that this reads.
 */
import { UNCHANGED } from "../base/constants.js";
import { upperBound } from "../base/numbers.js";
import { formatNumber } from "../base/words.js";

/** @import { DrawingRow, DrawnElement, DrawnItem, Highlight, ItemLink, Tag } from "../types.d.ts" */

const FIRST_RECORDS = "records 1";

/** @typedef {{seq: number, elements: DrawnElement[]}} Version */

export class Drawings {
  /** @type {Map<number, Tag>} By the message's id. */
  tags = new Map();
  /** @type {Map<string, Version[]>} By node, in order. */
  _versions = new Map();

  /** @param {DrawingRow[]} rows The new rows, which follow the rows added before. */
  add(rows) {
    for (const [seq, subject, content] of rows) {
      if (typeof subject === "number") {
        this.tags.set(subject, content);
        continue;
      }
      if (!this._versions.has(subject)) this._versions.set(subject, []);
      const versions = this._versions.get(subject);
      const elements = applyDifferences(versions.at(-1)?.elements ?? [], content);
      versions.push({ seq, elements });
    }
  }

  /**
   * Return a node's elements after `count` events, and the version before that.
   * @param {string} id
   * @param {number} count
   * @returns {{current?: Version, previous?: Version}}
   */
  at(id, count) {
    const versions = this._versions.get(id) ?? [];
    const index = upperBound(versions, count - 1, ({ seq }) => seq) - 1;
    return { current: versions[index], previous: versions[index - 1] };
  }
}

/**
 * Return whether an element has neither a title nor content, so that it is not drawn.
 * @param {DrawnElement} element
 */
export function isBlank({ kind, title, length, voters }) {
  if (title) return false;
  return (kind === "records" && !length) || (kind === "tally" && !voters.length);
}

/**
 * @param {DrawnElement | undefined} element
 * @returns {DrawnItem[]}
 */
export function itemsOf(element) {
  const items = new Array(element?.length ?? 0);
  let link = element?.last;
  for (let index = items.length - 1; index >= 0; index -= 1) {
    items[index] = link.item;
    link = link.previous;
  }
  return items;
}

/**
 * Return a node's elements with some records marked, and the lost ones added to the first.
 * @param {DrawnElement[]} elements
 * @param {Highlight[]} allHighlights
 * @returns {DrawnElement[]}
 */
export function withHighlights(elements, allHighlights) {
  const highlights = allHighlights.filter(({ item }) => item !== null);
  if (!highlights.length) return elements;
  // A node that is down may show no records at all.
  /** @type {DrawnElement[]} */
  const standIns = elements.some(({ slot }) => slot === FIRST_RECORDS)
    ? []
    : [{ kind: "records", slot: FIRST_RECORDS, count: 0 }];

  return [...standIns, ...elements].map((element) => {
    if (element.kind !== "records") return element;
    const items = itemsOf(element);
    for (const { item: text, is_lost: isLost, is_good: isGood } of highlights) {
      const index = items.findLastIndex((item) => item.text === text && !item.highlight);
      if (isLost && element.slot === FIRST_RECORDS) items.push({ text, highlight: "lost" });
      if (isLost || index < 0) continue;
      items[index] = isGood
        ? { text, colour: "green", highlight: "right" }
        : { text, colour: "red", highlight: "wrong" };
    }
    const count = element.count + items.length - (element.length ?? 0);
    return { ...element, ...splice(undefined, [0, 0, ...items]), count };
  });
}

/**
 * @param {DrawnElement[]} oldElements
 * @param {any[]} differences
 * @returns {DrawnElement[]}
 */
function applyDifferences(oldElements, differences) {
  /** @type {Record<string, number>} */
  const countsByKind = {};
  return differences.map((difference, position) => {
    const previous = oldElements[position];
    const { items, ...fields } = difference === UNCHANGED ? previous : difference;
    countsByKind[fields.kind] = (countsByKind[fields.kind] ?? 0) + 1;
    const slot = `${fields.kind} ${countsByKind[fields.kind]}`;
    if (difference === UNCHANGED && slot === previous.slot) return previous;
    fields.cells &&= fields.cells.map((/** @type {number | object} */ cell) =>
      typeof cell === "number" ? previous.cells[cell] : cell
    );
    return { ...fields, ...(items && splice(previous, items)), slot };
  });
}

/**
 * Return the items of an element. They are a list that is linked backwards, so that all versions
 * of a long queue share their items.
 * @param {DrawnElement | undefined} previous
 * @param {[number, number, ...DrawnItem[]]} difference
 */
function splice(previous, [dropped, kept, ...added]) {
  /** @type {ItemLink | null} */
  let last = null;
  if (kept) {
    last = previous.last;
    for (let end = previous.length; end > dropped + kept; end -= 1) last = last.previous;
  }
  for (const item of added) last = { item, previous: last };
  return { last, length: kept + added.length };
}

/** @param {DrawnItem} item */
export function recordText({ text = "", retry }) {
  return retry ? `↻ ${text}` : text;
}

/** @param {DrawnElement} gauge */
export function gaugeText({ value, maximum, unit }) {
  if (unit) return `${formatNumber(value)} ${unit}`;
  return `${formatNumber(value)} of ${formatNumber(maximum)}`;
}
