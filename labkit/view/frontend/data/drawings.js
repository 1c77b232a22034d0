/*
 * The elements at the nodes and the tags on the messages, over time, and the most room that each
 * element needs. labkit/view/director/drawing_rows.py describes the rows that this reads.
 */
import { upperBound } from "../base/numbers.js";
import { textWidth } from "../base/words.js";

/** @import { Demand, DrawingRow, DrawnElement, DrawnItem, ItemLink, Tag } from "../types.d.ts" */
/** @import { Rehearsal } from "../types.d.ts" */

const UNCHANGED = 0;

const NARROW_LETTERS = /[ .,:;!'()Ifijlrt-]/g;
const WIDE_LETTERS = /[mwMW%]/g;

// The extent of a live run is not known yet. Its elements get room to spare, so that the nodes
// rarely have to move: at least this many items, and then twice as many each time.
/** @type {Record<string, number>} */
const MIN_LIVE_COUNTS = { records: 4, queue: 128 };
const MIN_LIVE_TEXT = "x=00";

/** @typedef {{seq: number, elements: DrawnElement[]}} Version */

export class Drawings {
  /** Increases whenever a node needs more room. */
  demandVersion = 0;
  /** @type {Map<number, Tag>} By the message's id. */
  tags = new Map();
  /** @type {Map<string, Map<string, Demand>>} For each node, by the element's slot. */
  demands = new Map();
  /** @type {Map<string, Map<string, string[]>>} For each node, the slots that occur together. */
  combinations = new Map();
  /** @type {Map<string, string>} For each node, the longest text from the `watch` function. */
  longestLabels = new Map();
  /** @type {string[]} The nodes and clients that the animation's `draw` function has drawn. */
  authorsNodes = [];

  /** @type {Map<string, Version[]>} By node, in order. */
  _versions = new Map();

  /**
   * @param {DrawingRow[]} rows They follow those added before.
   * @param {boolean} isLive Whether more may follow.
   */
  add(rows, isLive) {
    for (const [seq, subject, content] of rows) {
      if (typeof subject === "number") {
        this.tags.set(subject, content);
        continue;
      }
      if (!this._versions.has(subject)) this._versions.set(subject, []);
      const versions = this._versions.get(subject);
      const elements = applyDifferences(versions.at(-1)?.elements ?? [], content);
      versions.push({ seq, elements });
      this._reserveRoom(subject, elements, isLive);
    }
  }

  /**
   * Make room for all that another run has drawn, without drawing it.
   * @param {Rehearsal} rehearsal
   */
  reserveRoomFor({ drawings, watched }) {
    /** @type {Map<string, DrawnElement[]>} */
    const elementsByNode = new Map();
    for (const [, subject, content] of drawings) {
      if (typeof subject === "number") continue;
      const elements = applyDifferences(elementsByNode.get(subject) ?? [], content);
      elementsByNode.set(subject, elements);
      this._reserveRoom(subject, elements, true);
    }
    for (const [id, rows] of Object.entries(watched)) {
      for (const [, text] of rows) this.addLabel(id, text ?? "");
    }
  }

  /**
   * Make room for a text from the `watch` function.
   * @param {string} id
   * @param {string} text
   */
  addLabel(id, text) {
    if (roughWidth(text) <= roughWidth(this.longestLabels.get(id) ?? "")) return;
    this.longestLabels.set(id, text);
    this.demandVersion += 1;
  }

  /**
   * Return whether a node does without its badge: if the author draws it, or if it has a queue,
   * whose length is what a badge usually says.
   * @param {string} id
   */
  replacesBadge(id) {
    return this.authorsNodes.includes(id) || this.everDraws(id, "queue");
  }

  /**
   * Return whether a node has an element of a kind at any time.
   * @param {string} id
   * @param {DrawnElement["kind"]} kind
   */
  everDraws(id, kind) {
    return [...this.demands.get(id)?.values() ?? []].some((demand) => demand.kind === kind);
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

  /**
   * @param {string} id
   * @param {DrawnElement[]} elements
   * @param {boolean} isLive
   */
  _reserveRoom(id, elements, isLive) {
    const needingRoom = isLive ? elements : elements.filter((element) => !isBlank(element));
    if (!needingRoom.length) return;
    if (!this.demands.has(id)) {
      this.demands.set(id, new Map());
      this.combinations.set(id, new Map());
    }

    const demands = this.demands.get(id);
    for (const element of needingRoom) {
      const oldDemand = demands.get(element.slot);
      const demand = grownDemand(oldDemand, element, isLive);
      if (JSON.stringify(demand) === JSON.stringify(oldDemand)) continue;
      demands.set(element.slot, demand);
      this.demandVersion += 1;
    }

    const slots = needingRoom.map(({ slot }) => slot);
    const combinations = this.combinations.get(id);
    if (!combinations.has(String(slots))) {
      combinations.set(String(slots), slots);
      this.demandVersion += 1;
    }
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
    // Records with a title are a card and those without are not, so they cannot share their room.
    const look = fields.kind === "records" && !fields.title ? "bare" : "card";
    const slot = `${fields.kind} ${countsByKind[fields.kind]} ${look}`;
    if (difference === UNCHANGED && slot === previous.slot) return previous;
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

/**
 * Return a demand that covers both an earlier one and an element.
 * @param {Demand | undefined} demand
 * @param {DrawnElement} element
 * @param {boolean} isLive
 * @returns {Demand}
 */
function grownDemand(demand, element, isLive) {
  const { kind } = element;
  let count = Math.max(element.slots ?? 0, element.length ?? 0);
  let texts = element.voters ?? [];
  if (kind === "records") texts = itemsOf(element).map(recordText);
  if (kind === "gauge") texts = [gaugeText(element)];

  const isGrid = kind === "queue" || (kind === "records" && !element.stacked);
  const mayGrow = isGrid && !element.slots;
  if (isLive && mayGrow) {
    const minimum = MIN_LIVE_COUNTS[kind];
    count = Math.max(minimum, 2 ** Math.ceil(Math.log2(count)));
    texts = [...texts, MIN_LIVE_TEXT];
  }
  return {
    kind,
    count: Math.max(count, demand?.count ?? 0),
    title: longest([demand?.title, element.title]),
    text: longest([demand?.text, ...texts]),
    isStacked: Boolean(demand?.isStacked || element.stacked),
    isCut: Boolean(demand?.isCut || element.count > element.length),
    mayBeCut: isLive && Boolean(demand?.isStacked || element.stacked),
    hasKey: Boolean(demand?.hasKey || (kind === "queue" && needsKey(element))),
  };
}

/**
 * Return whether a queue has marks of several shapes. Each item is the last one when it is added.
 * @param {DrawnElement} queue
 */
function needsKey({ patience, last }) {
  return patience !== undefined || Boolean(last?.item.retry);
}

/** @param {(string | undefined)[]} texts */
function longest(texts) {
  return texts.reduce((best, text = "") => (roughWidth(text) > roughWidth(best) ? text : best), "");
}

/**
 * Estimate a text's width in letters, well enough to tell which of two is wider. Measuring would
 * take a browser, and too long for every row of a run.
 * @param {string} text
 */
function roughWidth(text) {
  const narrowCount = text.match(NARROW_LETTERS)?.length ?? 0;
  const wideCount = text.match(WIDE_LETTERS)?.length ?? 0;
  return textWidth(text) + (wideCount - narrowCount) / 2;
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

/**
 * Round a number to three digits, but keep all digits before the point.
 * @param {number} number
 */
function formatNumber(number) {
  return Math.abs(number) >= 100 ? Math.round(number) : Number(number.toPrecision(3));
}
