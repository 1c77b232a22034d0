/*
 * The events of a run, stored in columns that grow at the end, with indexes for fast lookups.
 *
 * Events are grouped into steps. A step is one trigger, such as a delivery or a timer, together
 * with the node's response at the same instant: its state changes, sends and new timers.
 */
import { Story } from "./story.js";
import { INJECTED_KINDS, STEP_BEGINNING_KINDS, TRANSIT_KINDS } from "../base/kinds.js";
import { upperBound } from "../base/numbers.js";
import { held, PatchReader, renamed } from "./patches.js";
import { isLeaderRole, roleOf } from "./roles.js";
import { World } from "./world.js";

/** @import { EventKind } from "../base/kinds.js" */
/** @import { Direction, EventColumns, RoleSpan, TraceHeader, Value } from "../types.d.ts" */

/** @typedef {EventKind | "restart" | "leader"} MomentKind */

/** The fewest events between two checkpoints. See `Trace._checkpointIfDue`. */
const MIN_CHECKPOINT_INTERVAL = 256;

const COLUMNS = /** @type {const} */ (["time", "kind", "node", "peer", "id", "due"]);

/**
 * Remove a prefix such as "raft." from the attribute, timer and message names in an event's data.
 * A node that is drawn as one of its parts then looks like that part running alone.
 * @param {EventKind} kind
 * @param {Value} data
 * @param {string} prefix
 * @returns {Value}
 */
function stripPartPrefix(kind, data, prefix) {
  /** @param {string} name */
  const stripPrefix = (name) => (name.startsWith(prefix) ? name.slice(prefix.length) : name);

  if (kind === "state" || kind === "disk") return renamed(data, stripPrefix);
  if (typeof data === "string" && ["set", "expire", "timer"].includes(kind)) {
    return stripPrefix(data);
  }
  if (typeof data?.$ === "string") return { ...data, $: stripPrefix(data.$) };
  return data;
}

export class Trace {
  // The columns, indexed by seq. See EventColumns in types.d.ts.

  /** @type {number[]} */
  time = [];
  /** @type {EventKind[]} */
  kind = [];
  /** @type {string[]} */
  node = [];
  /** @type {string[]} */
  peer = [];
  /** @type {number[]} */
  id = [];
  /** @type {number[]} */
  due = [];
  /** @type {Value[]} Attributes and disk values may be in a lazy object. See patches.js. */
  data = [];
  /** @type {(number | null)[]} */
  cause = [];
  /** @type {(string | null)[]} */
  text = [];
  /**
   * For a send, the seq of its delivery or drop. For any later event of a message, the seq of its
   * send. Otherwise -1.
   * @type {number[]}
   */
  match = [];

  // The indexes, which `append` keeps up to date.

  /** @type {number[]} The first seq of each step. */
  steps = [];
  /** @type {number[]} The seqs of all sends and duplicates. */
  sends = [];
  /** @type {number[]} The seqs of all drops. */
  drops = [];
  /** @type {number[]} The seqs at which a node started, crashed or changed its role. */
  roleChanges = [];
  /** @type {{seq: number, kind: MomentKind}[]} The faults, errors, restarts and new leaders. */
  moments = [];
  /** @type {Map<number, number>} The seq of each message's send, by the message's id. */
  sendOf = new Map();
  /** @type {Map<number, number>} When a node or a link first held a message back, by its send. */
  waitingSince = new Map();
  /** @type {Map<number, number>} The arrival time that a fault gave a message, by its send. */
  retimed = new Map();
  /** @type {Map<string, number>} The number of sends of each type, in order of first use. */
  types = new Map();
  /** @type {string[]} The clients, in order of appearance. */
  clients = [];
  /** @type {string[]} The attributes that ever had a value, in order of appearance. */
  attributes = [];
  /** The longest planned time between a send and its arrival. */
  longestFlight = 0;

  /** @type {Map<number, number>} The sends that have not arrived yet, by the message's id. */
  _openSends = new Map();
  /** @type {Set<string>} The same names as `attributes`, for fast lookups. */
  _knownAttributes = new Set();
  _patchReader = new PatchReader();
  /** @type {Value[]} `data` with the prefixes of parts, which the names of later patches have. */
  _prefixedData = [];

  /** @param {TraceHeader} header */
  constructor(header) {
    this.title = header.title ?? "";
    this.pageLayout = header.layout ?? "full";
    this.seed = header.seed;
    this.nodes = [...(header.nodes ?? [])];
    this.edges = header.edges ?? null;
    this.isFifo = header.fifo ?? false;
    this.marks = [...(header.marks ?? [])].sort((a, b) => a.time - b.time);
    this.drawn = header.drawn ?? {};
    this.verdict = header.verdict ?? null;
    this.debugger = header.debugger ?? null;
    this.leftOut = header.left_out ?? null;
    this.now = header.now ?? 0;
    this.story = new Story(header.story);

    /** @type {Map<string, RoleSpan[]>} Each node's roles over time. Clients have no entry. */
    this.roleSpans = new Map();
    for (const id of this.nodes) this.roleSpans.set(id, []);
    /** The nodes and clients seen so far. */
    this._knownIds = new Set(this.nodes);

    /** The world after all events. */
    this._latestWorld = new World(this.nodes, header.joined ?? []);
    /** Copies of the world, each after `count` events. */
    this._checkpoints = [{ count: 0, world: this._latestWorld.copy() }];
    /** The last result of `world()`, from which playing forward can continue cheaply. */
    this._cached = { count: 0, world: this._latestWorld.copy() };
  }

  /** The number of events. */
  get length() {
    return this.time.length;
  }

  /**
   * Add events at the end.
   * @param {EventColumns} columns
   * @param {number} [now] How far the run has advanced, which may be beyond its last event.
   * @param {number} [skipCount] How many leading events to ignore: the trace has them already.
   */
  append(columns, now, skipCount = 0) {
    for (let i = skipCount; i < columns.time.length; i += 1) {
      const seq = this.length;
      for (const name of COLUMNS) /** @type {Value[]} */ (this[name]).push(columns[name][i]);
      this.cause.push(columns.cause?.[i] ?? null);
      this.text.push(columns.text?.[i] ?? null);
      this.match.push(-1);

      const kind = this.kind[seq];
      const node = this.node[seq];
      const data = this._patchReader.join(kind, node, columns.data[i], columns.patches?.[i]);
      const part = this.drawn[node]?.part;
      this._prefixedData.push(data);
      this.data.push(part ? stripPartPrefix(kind, data, `${part}.`) : data);

      this._indexMessage(seq);
      this._indexParticipants(seq);
      if (this._beginsStep(seq)) this.steps.push(seq);

      this._latestWorld.apply(this, seq);
      this._indexRolesAndMoments(seq);
      this._checkpointIfDue(seq + 1);
    }
    this.now = Math.max(now ?? this.now, this.time.at(-1) ?? 0);
  }

  /**
   * Return the first `count` events, for another trace to append.
   * @param {number} count
   * @returns {EventColumns}
   */
  columns(count) {
    return {
      time: this.time.slice(0, count),
      kind: this.kind.slice(0, count),
      node: this.node.slice(0, count),
      peer: this.peer.slice(0, count),
      id: this.id.slice(0, count),
      due: this.due.slice(0, count),
      data: this._prefixedData.slice(0, count),
      cause: this.cause.slice(0, count),
      text: this.text.slice(0, count),
    };
  }

  /**
   * Return the seq of a message's send.
   * @param {number} seq Any event of the message.
   */
  sendFor(seq) {
    const matchedSeq = this.match[seq];
    return matchedSeq >= 0 && matchedSeq < seq ? matchedSeq : seq;
  }

  /**
   * Return the type of a message.
   * @param {number} seq Any event of the message.
   * @returns {string}
   */
  name(seq) {
    const message = this.data[this.sendFor(seq)];
    return message?.$ || message?.type || "message";
  }

  /**
   * Return how many events have happened at a time.
   * @param {number} time
   */
  countAt(time) {
    return upperBound(this.time, time);
  }

  /** Return how many events have happened once the nodes that start at time 0 have booted. */
  countAfterBoot() {
    for (let seq = this.countAt(0) - 1; seq >= 0; seq -= 1) {
      const isFirstBoot = this.kind[seq] === "start" && this.id[seq] === 1;
      if (isFirstBoot) return this.stepEnd(seq);
    }
    return 0;
  }

  /**
   * Return the latest step after `count` events: its first seq, and `count`.
   * @param {number} count
   * @returns {[number, number]}
   */
  stepAt(count) {
    if (count <= 0) return [0, 0];
    const index = upperBound(this.steps, count - 1) - 1;
    return [this.steps[index], count];
  }

  /**
   * Return the event count one step after or before `count`.
   * @param {number} count
   * @param {Direction} direction
   */
  stepFrom(count, direction) {
    return direction > 0 ? this.stepEnd(count) : this.stepAt(count)[0];
  }

  /**
   * Return the event count at the end of the step that contains an event.
   * @param {number} seq
   */
  stepEnd(seq) {
    return this.steps[upperBound(this.steps, seq)] ?? this.length;
  }

  /**
   * Return the world after `count` events. The next call may modify the result, so do not keep it.
   * @param {number} count
   * @returns {World}
   */
  world(count) {
    const index = upperBound(this._checkpoints, count, (checkpoint) => checkpoint.count) - 1;
    const checkpoint = this._checkpoints[index];
    if (this._cached.count > count || this._cached.count < checkpoint.count) {
      this._cached = { count: checkpoint.count, world: checkpoint.world.copy() };
    }

    const { world } = this._cached;
    for (let seq = this._cached.count; seq < count; seq += 1) world.apply(this, seq);
    this._cached.count = count;
    return world;
  }

  /**
   * If an event concerns a message, connect it with the message's other events.
   * @param {number} seq
   */
  _indexMessage(seq) {
    const kind = this.kind[seq];
    if (kind === "send" || kind === "duplicate") {
      this._indexSend(seq);
    } else if (kind === "deliver" || kind === "drop") {
      const send = this._matchWithSend(seq);
      this._openSends.delete(this.id[seq]);
      if (send >= 0) this.match[send] = seq;
      if (kind === "drop") this.drops.push(seq);
    } else if (kind === "retime") {
      const send = this._matchWithSend(seq);
      if (send >= 0) this.retimed.set(send, this.due[seq]);
    } else if (kind === "wait") {
      const send = this._matchWithSend(seq);
      if (!this.waitingSince.has(send)) this.waitingSince.set(send, this.time[seq]);
    } else if (TRANSIT_KINDS.has(kind)) {
      this._matchWithSend(seq);
    }
  }

  /** @param {number} seq A send or a duplicate. */
  _indexSend(seq) {
    this._openSends.set(this.id[seq], seq);
    this.sends.push(seq);
    if (this.kind[seq] === "send") this.sendOf.set(this.id[seq], seq);

    const type = this.name(seq);
    this.types.set(type, (this.types.get(type) ?? 0) + 1);
    if (this.due[seq] != null) {
      this.longestFlight = Math.max(this.longestFlight, this.due[seq] - this.time[seq]);
    }
  }

  /**
   * Record and return the send of an event's message, or -1 if the trace does not contain it.
   * @param {number} seq
   */
  _matchWithSend(seq) {
    const send = this._openSends.get(this.id[seq]) ?? -1;
    this.match[seq] = send;
    return send;
  }

  /**
   * Register the nodes and clients that appear for the first time in an event.
   * @param {number} seq
   */
  _indexParticipants(seq) {
    const kind = this.kind[seq];
    if (kind === "link") return;
    if (kind === "add" && !this._knownIds.has(this.node[seq])) {
      this._addNode(this.node[seq], this.peer[seq]);
    }
    this._addClients([this.node[seq], this.peer[seq]]);
  }

  /** @param {(string | null)[]} ids The clients' ids. Known ids are ignored. */
  _addClients(ids) {
    for (const id of ids) {
      if (id != null && !this._knownIds.has(id)) {
        this._knownIds.add(id);
        this.clients.push(id);
      }
    }
  }

  /**
   * Add a node that joined a live run after the header was sent.
   * @param {string} id
   * @param {string} originalId The node whose program it runs.
   */
  _addNode(id, originalId) {
    this.nodes.push(id);
    this.roleSpans.set(id, []);
    this._knownIds.add(id);
    if (this.drawn[originalId]) this.drawn[id] = this.drawn[originalId];
  }

  /** @param {number} seq */
  _beginsStep(seq) {
    if (seq === 0 || this.time[seq] !== this.time[seq - 1]) return true;
    const kind = this.kind[seq];
    // A crash that follows an exception belongs to the step that raised it.
    if (kind === "crash") return this.kind[seq - 1] !== "error";
    // A message that is dropped at once belongs to the step that sent it.
    if (kind === "drop") {
      return this.match[seq] < 0 || this.time[this.match[seq]] !== this.time[seq];
    }
    return STEP_BEGINNING_KINDS.has(kind);
  }

  /** @param {number} seq */
  _indexRolesAndMoments(seq) {
    const kind = this.kind[seq];
    const data = this.data[seq];
    if (kind === "state") {
      this._indexAttributes(seq);
      this._indexRole(seq);
    } else if (kind === "start" || kind === "crash") {
      const up = kind === "start";
      this.roleSpans.get(this.node[seq])?.push({ time: this.time[seq], role: null, up });
      this.roleChanges.push(seq);
      if (up && this.id[seq] > 1) this.moments.push({ seq, kind: "restart" });
      if (!up && data === "fault") this.moments.push({ seq, kind: "crash" });
    } else if (
      kind === "error" || INJECTED_KINDS.has(kind) || (kind === "drop" && data === "fault")
    ) {
      this.moments.push({ seq, kind });
    }
  }

  /** @param {number} seq A state change. */
  _indexAttributes(seq) {
    for (const [name, value] of Object.entries(held(this.data[seq]))) {
      if (value !== null && !this._knownAttributes.has(name)) {
        this._knownAttributes.add(name);
        this.attributes.push(name);
      }
    }
  }

  /** @param {number} seq A state change. */
  _indexRole(seq) {
    const id = this.node[seq];
    const spans = this.roleSpans.get(id);
    if (!spans) return;
    const role = roleOf(id, this._latestWorld.nodes.get(id).state, this.drawn[id]);
    const lastSpan = spans.at(-1);
    if (lastSpan?.role === role) return;

    if (lastSpan?.time === this.time[seq]) lastSpan.role = role;
    else spans.push({ time: this.time[seq], role, up: true });
    this.roleChanges.push(seq);
    if (isLeaderRole(role)) this.moments.push({ seq, kind: "leader" });
  }

  /**
   * Save a copy of the world, so that `world()` never has to replay many events. Copying takes time
   * in proportion to the world's size, so a large world is saved less often. That keeps the cost
   * per event constant.
   * @param {number} count
   */
  _checkpointIfDue(count) {
    const world = this._latestWorld;
    const interval = Math.max(MIN_CHECKPOINT_INTERVAL, world.nodes.size + world.flying.size);
    if (count - this._checkpoints.at(-1).count >= interval) {
      this._checkpoints.push({ count, world: world.copy() });
    }
  }
}
