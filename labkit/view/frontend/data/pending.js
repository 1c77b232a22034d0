/* Tracks the faults that the reader has requested but that the picture does not show yet. */
import { FAULTS } from "../base/kinds.js";

/** @import { Action } from "../base/kinds.js" */
/** @import { Trace } from "./trace.js" */
/** @import { Value } from "../types.d.ts" */

/** @type {Record<string, string>} The text on a node while an action on it is pending. */
const NODE_TEXTS = { crash: "crashing…", restart: "starting…" };

/**
 * @typedef {object} FaultRequest
 * @property {Action} action
 * @property {string | null} node The node to crash or restart. Null for other actions.
 * @property {number | null} seq The event that carried it out, once the kernel has sent it.
 */

export class PendingFaults {
  /** @type {Map<string, FaultRequest>} By action and node, so that repeats count once. */
  _requests = new Map();

  get size() {
    return this._requests.size;
  }

  /** The first event that carries out a request, or Infinity if the kernel has sent none yet. */
  get firstSeq() {
    return Math.min(...[...this._requests.values()].map(({ seq }) => seq ?? Infinity));
  }

  /**
   * @param {Action} action
   * @param {Value[]} args
   */
  add(action, args) {
    const node = action in NODE_TEXTS ? args[0] : null;
    this._requests.set(`${action} ${node ?? ""}`, { action, node, seq: null });
  }

  /** @param {Action} action Such as "partition". */
  has(action) {
    return [...this._requests.values()].some((request) => request.action === action);
  }

  clear() {
    this._requests.clear();
  }

  /**
   * Look among new events for those that carry out the requests.
   * @param {Trace} trace
   * @param {number} firstNewSeq
   */
  matchEvents(trace, firstNewSeq) {
    for (const request of this._requests.values()) {
      for (let seq = firstNewSeq; seq < trace.length && request.seq === null; seq += 1) {
        const isItsEvent = trace.kind[seq] === FAULTS[request.action].event;
        const isSameNode = request.node === null || trace.node[seq] === request.node;
        if (isItsEvent && isSameNode) request.seq = seq;
      }
    }
  }

  /** Forget the requests that caused no event. Call this once the kernel has answered. */
  dropUnmatched() {
    for (const [key, { seq }] of this._requests) {
      if (seq === null) this._requests.delete(key);
    }
  }

  /**
   * Forget the requests whose events the cursor has passed.
   * @param {number} count
   */
  dropShown(count) {
    for (const [key, { seq }] of this._requests) {
      if (seq !== null && seq < count) this._requests.delete(key);
    }
  }

  /** Return a text such as "crashing…" for each node with a pending request. */
  nodeTexts() {
    const requests = [...this._requests.values()].filter(({ node }) => node);
    return new Map(requests.map(({ action, node }) => [node, NODE_TEXTS[action]]));
  }
}
