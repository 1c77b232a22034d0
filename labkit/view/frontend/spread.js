/* Tracks how rumours spread: which node knows what, since when, and from whom. */
import { attributeName } from "./gather.js";
import { addTo, countHappened, getOrCreate } from "./indexes.js";
import { upperBound } from "./numbers.js";
import { repr } from "./words.js";

/** @import { Trace } from "./trace.js" */
/** @import { Value } from "./types.d.ts" */

/** A topic that begins with this names a type of message. Any other topic names an attribute. */
export const MESSAGE_PREFIX = "> ";

/** These attributes belong to elections. They are neither rumours nor replicated values. */
const ELECTION_ATTRIBUTES = new Set(["role", "term", "voted_for"]);

/**
 * One node's knowledge of one rumour.
 * @typedef {object} Knowledge
 * @property {number[]} seqs The events at which it learnt and forgot the rumour, alternately.
 * @property {string | null} source The node from which it first learnt it, if any.
 * @property {number} round How many hops it is from the rumour's origin.
 */

/**
 * @typedef {object} Rumour
 * @property {string} key
 * @property {string} text
 * @property {Map<string, Knowledge>} byNode The nodes that have known it, in the order of learning.
 */

/**
 * The rumours of one topic. What counts as a rumour depends on the topic:
 *
 * - A type of message is one rumour, which a node knows once it has sent or received one.
 * - Each item of a list, and each key of a dictionary, is a rumour.
 * - Each value that a number takes is a rumour. A node knows its own value and all smaller ones.
 * - Any other value is a rumour, except for None and False.
 */
export class Spread {
  /** @type {Map<string, Rumour>} By key, in order of appearance. */
  rumours = new Map();

  /** @type {Map<string, number>} For each node, the seq of its latest delivery. */
  _lastDelivery = new Map();
  /** @type {Map<string, Set<string>>} For each node, the keys of the rumours that it knows now. */
  _knownKeys = new Map();
  /** @type {number[]} The values that a numeric attribute has taken, in ascending order. */
  _numbers = [];
  /** @type {Map<string, number>} For each node, its current value of a numeric attribute. */
  _currentNumber = new Map();

  /** @param {string} topic */
  constructor(topic) {
    const isMessage = topic.startsWith(MESSAGE_PREFIX);
    this._messageType = isMessage ? topic.slice(MESSAGE_PREFIX.length) : null;
    this._attribute = isMessage ? null : topic;
  }

  /**
   * @param {Trace} trace
   * @param {number} seq
   */
  take(trace, seq) {
    const id = trace.node[seq];
    const kind = trace.kind[seq];
    if (!trace.roleSpans.has(id)) return; // It is a client, or the network.
    if (kind === "deliver") this._lastDelivery.set(id, seq);

    if (kind === "crash") {
      for (const key of [...this._keysKnownTo(id)]) this._forget(trace, seq, key);
      this._currentNumber.delete(id);
    } else if (kind === "deliver" || kind === "send") {
      if (trace.name(seq) === this._messageType) this._learn(trace, seq, this._messageType);
    } else if (kind === "state" && this._attribute !== null && this._attribute in trace.data[seq]) {
      const value = trace.data[seq][this._attribute];
      if (typeof value === "number") this._takeNumber(trace, seq, value);
      else this._takeItems(trace, seq, itemsOf(value));
    }
  }

  /** @param {string} id */
  _keysKnownTo(id) {
    return getOrCreate(this._knownKeys, id, () => new Set());
  }

  /**
   * Record that a node now knows these items.
   * @param {Trace} trace
   * @param {number} seq
   * @param {Value[]} items
   */
  _takeItems(trace, seq, items) {
    const knownKeys = this._keysKnownTo(trace.node[seq]);
    const keys = new Set();
    for (const item of items) {
      const key = typeof item === "string" ? item : JSON.stringify(item);
      keys.add(key);
      if (!knownKeys.has(key)) this._learn(trace, seq, key, this._textOf(item));
    }
    if (knownKeys.size === keys.size) return;
    for (const key of [...knownKeys]) {
      if (!keys.has(key)) this._forget(trace, seq, key);
    }
  }

  /** @param {Value} item */
  _textOf(item) {
    if (item === true) return this._attribute;
    return typeof item === "string" ? item : repr(item);
  }

  /**
   * Record that a node's number has changed: it learns or forgets all values in between.
   * @param {Trace} trace
   * @param {number} seq
   * @param {number} value
   */
  _takeNumber(trace, seq, value) {
    const id = trace.node[seq];
    const previousNumber = this._currentNumber.get(id) ?? -Infinity;
    this._currentNumber.set(id, value);
    this._addNumber(value);

    const firstIndex = upperBound(this._numbers, Math.min(previousNumber, value));
    const endIndex = upperBound(this._numbers, Math.max(previousNumber, value));
    for (const number of this._numbers.slice(firstIndex, endIndex)) {
      if (value > previousNumber) this._learn(trace, seq, String(number));
      else this._forget(trace, seq, String(number));
    }
  }

  /**
   * Create the rumour for a number, if it is new. A node that knew a higher one knew it too.
   * @param {number} value
   */
  _addNumber(value) {
    const index = upperBound(this._numbers, value);
    if (this._numbers[index - 1] === value) return;
    const higherRumour = this.rumours.get(String(this._numbers[index]));
    this._numbers.splice(index, 0, value);

    const key = String(value);
    const byNode = new Map();
    for (const [id, knowledge] of higherRumour?.byNode ?? []) {
      byNode.set(id, { ...knowledge, seqs: [...knowledge.seqs] });
      const knownKeys = this._keysKnownTo(id);
      if (knownKeys.has(higherRumour.key)) knownKeys.add(key);
    }
    this.rumours.set(key, { key, text: `${this._attribute} ${value}`, byNode });
  }

  /**
   * Record that the node of an event knows a rumour from then on.
   * @param {Trace} trace
   * @param {number} seq
   * @param {string} key
   * @param {string} [text] The rumour's text, if it is new.
   */
  _learn(trace, seq, key, text = key) {
    const id = trace.node[seq];
    const knownKeys = this._keysKnownTo(id);
    if (knownKeys.has(key)) return;
    knownKeys.add(key);

    const { byNode } = getOrCreate(this.rumours, key, () => ({ key, text, byNode: new Map() }));
    if (byNode.has(id)) {
      byNode.get(id).seqs.push(seq);
      return;
    }
    const sender = this._senderInSameStep(trace, seq);
    if (byNode.has(sender)) {
      byNode.set(id, { seqs: [seq], source: sender, round: byNode.get(sender).round + 1 });
    } else {
      byNode.set(id, { seqs: [seq], source: null, round: 0 });
    }
  }

  /**
   * Record that the node of an event no longer knows a rumour.
   * @param {Trace} trace
   * @param {number} seq
   * @param {string} key
   */
  _forget(trace, seq, key) {
    const id = trace.node[seq];
    const wasKnown = this._keysKnownTo(id).delete(key);
    if (wasKnown) this.rumours.get(key).byNode.get(id).seqs.push(seq);
  }

  /**
   * Return the sender of the message whose delivery caused an event, or null if none did.
   * @param {Trace} trace
   * @param {number} seq
   */
  _senderInSameStep(trace, seq) {
    const delivery = this._lastDelivery.get(trace.node[seq]) ?? -1;
    const [stepStart] = trace.stepAt(seq + 1);
    return delivery >= stepStart ? trace.peer[delivery] : null;
  }
}

/**
 * Return the rumours in a value that is not a number.
 * @param {Value} value
 * @returns {Value[]}
 */
function itemsOf(value) {
  if (value == null || value === false) return [];
  if (Array.isArray(value)) return value;
  if (typeof value === "object" && !value.$) return Object.keys(value);
  return [value];
}

/**
 * Return whether a node knows a rumour after `count` events.
 * @param {Knowledge | undefined} knowledge
 * @param {number} count
 */
export function knows(knowledge, count) {
  return knowledge !== undefined && countHappened(knowledge.seqs, count) % 2 === 1;
}

/** How the nodes use their attributes, so that a view can guess which one the reader wants. */
export class AttributeUsage {
  /** @type {Map<string, number>} For each attribute, how often it was given a value. */
  changeCounts = new Map();
  /** @type {Set<string>} The attributes that have held a list. */
  lists = new Set();
  /** @type {Map<string, Set<string>>} For each attribute, the nodes that have had it. */
  _holders = new Map();

  /**
   * @param {Trace} trace
   * @param {number} seq
   */
  take(trace, seq) {
    if (trace.kind[seq] !== "state") return;
    for (const [name, value] of Object.entries(trace.data[seq])) {
      if (value == null) continue;
      getOrCreate(this._holders, name, () => new Set()).add(trace.node[seq]);
      addTo(this.changeCounts, name);
      if (Array.isArray(value)) this.lists.add(name);
    }
  }

  /** Return the attributes that several nodes have, apart from those of elections. */
  shared() {
    const names = [...this._holders.keys()];
    return names.filter((name) =>
      this._holders.get(name).size > 1 && !ELECTION_ATTRIBUTES.has(name)
    );
  }
}

/**
 * Return the attribute with a given meaning among the given names, or null if no node has one.
 * @param {Trace} trace
 * @param {string[]} names
 * @param {string} meaning Such as "rumour"; see gather.js.
 */
export function attributeWithMeaning(trace, names, meaning) {
  const candidates = Object.fromEntries(names.map((name) => [name, true]));
  for (const id of trace.nodes) {
    const name = attributeName(trace, id, candidates, meaning);
    if (name !== null) return name;
  }
  return null;
}
