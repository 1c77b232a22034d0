/* Consistent hashing (Karger et al. 1997). Each node has tokens at positions on a ring, and a
   position belongs to the first token at or after it, clockwise. */
import { addTo, appendTo, countHappened, latestChange } from "./indexes.js";
import { BigInteger, isCollection } from "../base/big_integers.js";
import { upperBound } from "../base/numbers.js";
import { held, Version } from "./patches.js";

/** @import { Trace } from "./trace.js" */
/** @import { Value } from "../types.d.ts" */

/** @typedef {{position: number, node: string}} Token */
/**
 * The positions after `from`, up to and including `to`. If it crosses zero, `from` is negative.
 * @typedef {{from: number, to: number}} Arc
 */
/** @typedef {Arc & {node: string}} OwnedArc */
/** @typedef {Arc & {giver: string, taker: string}} Transfer An arc that changes its owner. */

/** Which tokens each node has had over time. A node that is down has none. */
export class TokenHistory {
  /** @type {number[]} The events at which any node's tokens changed. */
  changeSeqs = [];
  /** @type {Map<string, {seq: number, positions: number[]}[]>} */
  _changesByNode = new Map();
  _highestPosition = 0;
  /** The size of the ring according to the nodes' attributes, or 0. */
  _declaredSize = 0;

  /**
   * @param {Trace} trace
   * @param {number} seq
   */
  take(trace, seq) {
    const id = trace.node[seq];
    if (trace.kind[seq] === "crash") this._setPositions(seq, id, []);
    if (trace.kind[seq] !== "state") return;

    const { ring_size: size, tokens } = held(trace.data[seq]);
    if (isNumber(size)) this._declaredSize = Math.max(this._declaredSize, size);
    // Every run is searched for a ring, and a large dict of other tokens has no positions.
    if (tokens === undefined || (tokens instanceof Version && !tokens.isList)) return;
    this._setPositions(seq, id, positionsIn(trace.data[seq].tokens));
  }

  /**
   * Return the tokens after `count` events, in clockwise order.
   * @param {number} count
   * @returns {Token[]}
   */
  tokensAt(count) {
    const tokens = [];
    for (const [node, changes] of this._changesByNode) {
      const positions = latestChange(changes, count)?.positions ?? [];
      for (const position of positions) tokens.push({ position, node });
    }
    return tokens.sort((a, b) => a.position - b.position || (a.node < b.node ? -1 : 1));
  }

  /**
   * Return the first event of the latest instant at which tokens changed. Return null if there
   * was no change after the initial setup of the ring.
   * @param {Trace} trace
   * @param {number} count How many events have happened.
   */
  lastChange(trace, count) {
    const seqs = this.changeSeqs;
    let index = countHappened(seqs, count) - 1;
    while (index > 0 && trace.time[seqs[index - 1]] === trace.time[seqs[index]]) index -= 1;
    return index > 0 ? seqs[index] : null;
  }

  /**
   * Return the number of positions on the ring. Unless the nodes declare it, it is 1 if all
   * positions are fractions, and otherwise the next power of two.
   * @param {number[]} keyPositions
   */
  ringSize(keyPositions) {
    if (this._declaredSize) return this._declaredSize;
    const highestPosition = Math.max(this._highestPosition, ...keyPositions);
    return highestPosition <= 1 ? 1 : 2 ** Math.ceil(Math.log2(highestPosition + 1));
  }

  /**
   * @param {number} seq
   * @param {string} id
   * @param {number[]} positions
   */
  _setPositions(seq, id, positions) {
    const previousPositions = this._changesByNode.get(id)?.at(-1).positions ?? [];
    if (positions.join() === previousPositions.join()) return;
    appendTo(this._changesByNode, id, { seq, positions });
    this.changeSeqs.push(seq);
    this._highestPosition = Math.max(this._highestPosition, ...positions);
  }
}

/**
 * Read the positions in an attribute, which holds one number or a list of them.
 * @param {Value} value
 * @returns {number[]}
 */
function positionsIn(value) {
  if (value == null) return [];
  const items = Array.isArray(value) ? value : [value];
  return items.map(Number).filter((position) => Number.isFinite(position) && position >= 0);
}

/**
 * Read the keys in an attribute, which is {key: position}, [[key, position], ...] or [key, ...].
 * In the last form, a number is its own position.
 * @param {Value} value
 * @returns {{key: string, position: number | null}[]}
 */
export function keysIn(value) {
  if (!isCollection(value)) return [];
  /** @type {Value[][]} */
  let pairs = Object.entries(value);
  if (Array.isArray(value)) pairs = value.map((item) => Array.isArray(item) ? item : [item, item]);
  return pairs.map(([key, position]) => ({
    key: String(key),
    position: isNumber(position) ? Number(position) : null,
  }));
}

/** @param {Value} value */
function isNumber(value) {
  return Number.isFinite(value) || value instanceof BigInteger;
}

/**
 * Return the node that owns a position, or null if the ring is empty.
 * @param {Token[]} tokens In clockwise order.
 * @param {number} position
 */
export function ownerOf(tokens, position) {
  if (!tokens.length) return null;
  let index = upperBound(tokens, position, (token) => token.position);
  while (index > 0 && tokens[index - 1].position === position) index -= 1;
  return tokens[index % tokens.length].node;
}

/**
 * Return, for each position, the arc that leads to it from the previous one.
 * @param {number[]} positions In clockwise order.
 * @param {number} ringSize
 * @returns {Arc[]}
 */
function arcsBetween(positions, ringSize) {
  return positions.map((to, i) => {
    const from = i > 0 ? positions[i - 1] : positions.at(-1) - ringSize;
    return { from, to };
  });
}

/**
 * Divide the ring among its tokens.
 * @param {Token[]} tokens
 * @param {number} ringSize
 * @returns {OwnedArc[]}
 */
export function ownedArcs(tokens, ringSize) {
  return arcsBetween(tokens.map(({ position }) => position), ringSize)
    .map((arc, i) => ({ ...arc, node: tokens[i].node }))
    .filter(({ from, to }) => to > from);
}

/**
 * Return the fraction of the ring that an arc covers.
 * @param {Arc} arc
 * @param {number} ringSize
 */
export function fractionOf({ from, to }, ringSize) {
  return (to - from) / ringSize;
}

/**
 * Return the fraction of the ring that each node owns.
 * @param {Token[]} tokens
 * @param {number} ringSize
 */
export function shares(tokens, ringSize) {
  /** @type {Map<string, number>} */
  const shareByNode = new Map();
  for (const arc of ownedArcs(tokens, ringSize)) {
    addTo(shareByNode, arc.node, fractionOf(arc, ringSize));
  }
  return shareByNode;
}

/**
 * Return the arcs that change their owner when the tokens change.
 * @param {Token[]} tokensBefore
 * @param {Token[]} tokensAfter
 * @param {number} ringSize
 * @returns {Transfer[]}
 */
export function transfersBetween(tokensBefore, tokensAfter, ringSize) {
  if (!tokensBefore.length || !tokensAfter.length) return [];
  const boundaries = new Set([...tokensBefore, ...tokensAfter].map(({ position }) => position));
  return arcsBetween([...boundaries].sort((a, b) => a - b), ringSize)
    .map((arc) => ({
      ...arc,
      giver: ownerOf(tokensBefore, arc.to),
      taker: ownerOf(tokensAfter, arc.to),
    }))
    .filter(({ from, to, giver, taker }) => giver !== taker && to > from);
}
