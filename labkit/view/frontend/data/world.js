/*
 * The state of the cluster after some number of events: its nodes, the messages in flight, the
 * partition and the links. Records are replaced and never modified, so a shallow copy is enough
 * for a checkpoint. A `seq` is an event's index in the trace, whose columns docs/trace.md explains.
 * A record, its state and its disk may be lazy objects (see patches.js), so they are never spread.
 */
import { HEALED_SETTINGS, PAUSED_AFTER } from "../base/kinds.js";
import { held, merged, updated } from "./patches.js";

/** @import { Trace } from "./trace.js" */
/** @import { Links, NodeRecord, Values } from "../types.d.ts" */

/**
 * Return the record of a node that has not started yet.
 * @param {string} id
 * @param {boolean} [member]
 * @returns {NodeRecord}
 */
export function blankNode(id, member = true) {
  return {
    id,
    member,
    up: false,
    boot: 0, // how many times it has started
    state: {},
    changedAt: {},
    timers: {},
    disk: {},
    note: null,
    error: null,
    clock: null,
    paused: false,
    faulty: null,
    slow: null,
  };
}

export class World {
  /**
   * @param {string[]} ids All nodes.
   * @param {string[]} [joiningLater] The nodes that are not members at first.
   */
  constructor(ids, joiningLater = []) {
    /** @type {Map<string, NodeRecord>} Clients have no record. */
    this.nodes = new Map(ids.map((id) => [id, blankNode(id, !joiningLater.includes(id))]));
    /** @type {Set<number>} The seqs of the sends and duplicates that are in flight. */
    this.flying = new Set();
    /** @type {string[][] | null} The sides of the partition, if there is one. */
    this.groups = null;
    /** Whether the partition blocks only one direction. */
    this.isOneWay = false;
    /** @type {Links} Settings by "sender>receiver", where "*" stands for any node. */
    this.links = new Map();
  }

  /** @returns {World} */
  copy() {
    const copy = new World([]);
    copy.nodes = new Map(this.nodes);
    copy.flying = new Set(this.flying);
    copy.groups = this.groups;
    copy.isOneWay = this.isOneWay;
    copy.links = new Map(this.links);
    return copy;
  }

  /**
   * Update the world with one event.
   * @param {Trace} trace
   * @param {number} seq
   */
  apply(trace, seq) {
    const id = trace.node[seq];
    switch (trace.kind[seq]) {
      case "send":
      case "duplicate":
        this.flying.add(seq);
        break;
      case "deliver":
      case "drop":
        this.flying.delete(trace.match[seq]); // the seq of the matching send
        break;
      case "add":
        this.nodes.set(id, blankNode(id));
        this._resetLinks(id);
        break;
      case "partition":
        this.groups = trace.data[seq];
        this.isOneWay = Boolean(trace.id[seq]); // For a partition, this column is a flag.
        break;
      case "heal":
        this.groups = null;
        this.isOneWay = false;
        for (const [link, settings] of this.links) {
          this.links.set(link, { ...settings, ...HEALED_SETTINGS });
        }
        break;
      case "link":
        this._configureLinks(trace, seq);
        break;
      default: {
        const node = this.nodes.get(id);
        const changes = node && nodeChanges(node, trace, seq);
        if (changes) this.nodes.set(id, merged(node, changes));
      }
    }
  }

  _members() {
    return [...this.nodes.values()].filter((node) => node.member).map((node) => node.id);
  }

  /**
   * Make a new node's links inherit only from "*>*", and not from an earlier "n1>*" or "*>n1".
   * @param {string} id
   */
  _resetLinks(id) {
    for (const [link, settings] of [...this.links]) {
      if (link === "*>*" || !link.split(">").includes("*")) continue;
      /** @type {Values} */
      const unset = {};
      for (const name in settings) unset[name] = undefined;
      const ends = link.split(">").map((end) => (end === "*" ? id : end));
      this.links.set(ends.join(">"), { ...unset, ...this.links.get("*>*") });
    }
  }

  /**
   * Apply a "link" event, in which a null end stands for any end.
   * @param {Trace} trace
   * @param {number} seq
   */
  _configureLinks(trace, seq) {
    /** @type {Values} */
    const { clients: includesClients = true, ...settings } = trace.data[seq];
    const wildcardEnds = includesClients ? ["*"] : this._members();
    const sender = trace.node[seq];
    const receiver = trace.peer[seq];
    const senders = sender == null ? wildcardEnds : [sender];
    const receivers = receiver == null ? wildcardEnds : [receiver];

    for (const from of senders) {
      for (const to of receivers) {
        if (to === from && to !== "*") continue;
        this._setLink(from, to, settings);
        if (!settings.one_way) this._setLink(to, from, settings);
      }
    }
  }

  /**
   * Change the settings of one direction. The latest setting wins, so one with a wildcard is also
   * written to the entries that `linkSettings` would prefer to it.
   * @param {string} from
   * @param {string} to
   * @param {Values} settings
   */
  _setLink(from, to, settings) {
    const links = [`${from}>${to}`];
    const hasWildcard = from === "*" || to === "*";
    if (hasWildcard) links.push(...this._overriddenLinks(from, to));
    for (const link of links) this.links.set(link, { ...this.links.get(link), ...settings });
  }

  /**
   * @param {string} from
   * @param {string} to
   */
  _overriddenLinks(from, to) {
    const links = [];
    for (const link of this.links.keys()) {
      const [otherFrom, otherTo] = link.split(">");
      const isCovered = [otherFrom, "*"].includes(from) && [otherTo, "*"].includes(to);
      // "n1>*" and an earlier "*>n2" have one link in common, "n1>n2".
      const isCrossed = to === "*" && otherFrom === "*" && ![from, "*"].includes(otherTo);
      if (isCovered) links.push(link);
      else if (isCrossed) links.push(`${from}>${otherTo}`);
    }
    return links;
  }
}

/**
 * Return the settings of one direction of a link. A specific entry overrides a general one.
 * @param {Links} links
 * @param {string} from
 * @param {string} to
 * @returns {Values}
 */
export function linkSettings(links, from, to) {
  if (!links.size) return {}; // the usual case, and this runs for every link in every frame
  return {
    ...links.get("*>*"),
    ...links.get(`${from}>*`),
    ...links.get(`*>${to}`),
    ...links.get(`${from}>${to}`),
  };
}

/**
 * Return the fields of a node's record that an event changes, or null if it changes none.
 * @param {NodeRecord} node
 * @param {Trace} trace
 * @param {number} seq
 * @returns {Partial<NodeRecord> | null}
 */
function nodeChanges(node, trace, seq) {
  const kind = trace.kind[seq];
  const data = trace.data[seq];
  switch (kind) {
    case "start": {
      // The disk and the injected faults survive a restart.
      const { disk, clock, paused, faulty, slow } = held(node);
      const boot = trace.id[seq] ?? node.boot + 1;
      return { ...blankNode(node.id), up: true, boot, disk, clock, paused, faulty, slow };
    }
    case "set": {
      const timer = { name: data, set: trace.time[seq], due: trace.due[seq] };
      return { timers: { ...node.timers, [trace.id[seq]]: timer } };
    }
    case "cancel":
    case "expire":
    case "timer": {
      if (!(trace.id[seq] in node.timers)) return null;
      const { [trace.id[seq]]: _removed, ...timers } = node.timers;
      return { timers };
    }
    case "state": {
      const changedAt = { ...node.changedAt };
      for (const attribute in data) changedAt[attribute] = seq;
      return { state: merged(node.state, data), changedAt };
    }
    case "disk":
      return updated(node, "disk", data);
    case "damage":
      return updated(node, "disk", data.disk);
    case "slow":
      return { slow: data.seconds };
    case "faulty":
      return { faulty: { ...node.faulty, ...data } };
    case "note":
      return { note: { text: String(data), seq, time: trace.time[seq] } };
    case "error":
      return { error: { ...data, seq } };
    case "crash":
      return {
        up: false,
        paused: false,
        state: {},
        changedAt: {},
        timers: {},
        note: null,
      };
    case "remove":
      return { member: false };
    case "clock":
      return { clock: data };
    default:
      // The table says whether a node is paused after an event such as "pause" or "resume".
      return kind in PAUSED_AFTER ? { paused: PAUSED_AFTER[kind] } : null;
  }
}
