/* Replicated logs, with a row for each node and a column for each index. An entry's box shows its
   term, whether it is committed or applied, and whether it differs from the leader's log. */
import { classes, html, setText } from "../base/dom.js";
import { commandOf, entriesOf, termOf } from "../data/entries.js";
import { HUE_COUNT, joinPresent } from "../base/format.js";
import { attributeName, gather, readAttribute } from "../data/gather.js";
import { Grid } from "../charts/grid.js";
import { appendTo, countHappened } from "../data/indexes.js";
import { clip, repr } from "../base/words.js";

/** @import { Cell, Row } from "../charts/grid.js" */
/** @import { Trace } from "../data/trace.js" */
/** @import { Handlers, Scene, SceneNode, Value, View } from "../types.d.ts" */

/* Widths in pixels. If the logs are too long for wide boxes, compact ones show only the term. */
const WIDE_COLUMN_WIDTH = 92;
const COMPACT_COLUMN_WIDTH = 27;

/** Stands for an entry that a snapshot has replaced. */
const DISCARDED = Symbol("discarded");
const STATUS_SIGNS = { stored: "", committed: "✓", applied: "✓✓" };

/**
 * A node's log at one moment.
 * @typedef {object} Log
 * @property {SceneNode} node
 * @property {Value[]} entries
 * @property {number | null} committed How many entries are committed, if the node says so.
 * @property {number | null} applied How many entries are applied, if the node says so.
 */

/** @type {View} */
export const logsView = {
  name: "logs",
  title: "Logs",
  buttonOrder: 4,
  whyEmpty(trace) {
    if (gather(trace, LogChanges).byNode.size) return null;
    return "No node has a log yet: a public attribute `log`, a list of entries. " +
      'Run the cluster for longer, or say which attribute it is: `drawn = {"log": "my_log"}`.';
  },
  create: (trace, handlers) => new LogsPanel(trace, handlers),
};

class LogChanges {
  /** @type {Map<string, number[]>} For each node with a log, the events that changed it. */
  byNode = new Map();

  /**
   * @param {Trace} trace
   * @param {number} seq
   */
  take(trace, seq) {
    if (trace.kind[seq] !== "state") return;
    const id = trace.node[seq];
    const log = readAttribute(trace, id, trace.data[seq], "log");
    if (Array.isArray(log)) appendTo(this.byNode, id, seq);
  }
}

/**
 * Read a node's log. If the node is down, read it from its disk.
 * @param {Trace} trace
 * @param {SceneNode} node
 * @returns {Log}
 */
function readLog(trace, node) {
  const readNumber = (/** @type {string} */ meaning) => {
    const value = readAttribute(trace, node.id, node.attributes, meaning);
    return typeof value === "number" ? value : null;
  };
  const source = node.up ? node.attributes : node.record.disk;
  const storedEntries = entriesOf(readAttribute(trace, node.id, source, "log"));
  const discardedCount = node.up ? readNumber("discarded") : null;
  return {
    node,
    entries: [...Array(discardedCount ?? 0).fill(DISCARDED), ...storedEntries],
    committed: readNumber("commit"),
    applied: readNumber("applied"),
  };
}

/**
 * Order logs by how authoritative they are: a leader's is highest, and then the most up-to-date.
 * @param {Log} log
 * @param {Log} other
 */
function compareAuthority(log, other) {
  const lastTerm = (/** @type {Log} */ { entries }) => termOf(entries.at(-1)) ?? 0;
  return Number(log.node.look === "leader") - Number(other.node.look === "leader") ||
    (log.node.term ?? 0) - (other.node.term ?? 0) ||
    lastTerm(log) - lastTerm(other) ||
    log.entries.length - other.entries.length;
}

/**
 * Compare entries deeply. A missing entry matches nothing, and a discarded one matches any entry.
 * @param {Value} entry
 * @param {Value} other
 * @returns {boolean}
 */
function isSameEntry(entry, other) {
  if (entry === undefined || other === undefined) return false;
  if (entry === other || entry === DISCARDED || other === DISCARDED) return true;
  if (entry === null || other === null) return false;
  if (typeof entry !== "object" || typeof other !== "object") return false;
  const names = Object.keys(entry);
  return names.length === Object.keys(other).length &&
    names.every((name) => isSameEntry(entry[name], other[name]));
}

/**
 * Return the first index at which a log differs from a reference, or null if it is a prefix of it.
 * @param {Log} log
 * @param {Log} reference
 */
function firstDifference({ entries }, reference) {
  const index = entries.findIndex((entry, i) => !isSameEntry(entry, reference.entries[i]));
  return index < 0 ? null : index;
}

class LogsPanel {
  /** @type {Scene | null} The scene from which the logs were read. */
  _scene = null;
  /** @type {(Log & {differsFrom: number | null})[]} */
  _logs = [];
  /** @type {Log} The log with which the others are compared. */
  _reference = null;
  /** The index of the entries in the first column. */
  _firstIndex = 0;
  _isCompact = false;
  _legend = html("p", { class: "lk-note" });

  /**
   * @param {Trace} trace
   * @param {Handlers} handlers
   */
  constructor(trace, { goTo, select, refresh }) {
    this._trace = trace;
    this._grid = new Grid({
      label: "Replicated logs",
      corner: "index",
      columnWidth: WIDE_COLUMN_WIDTH,
      onpage: refresh,
      onrow: (id) => select({ type: "node", id }),
      onpick: (row, column) => {
        const seq = this._eventThatStored(this._logs[row], this._firstIndex + column);
        if (seq !== null) goTo(seq);
      },
    });
    this.element = this._grid.element;
    this.element.append(this._legend);
  }

  /** @param {number} width */
  resize(width) {
    this._grid.resize(width);
  }

  /** @param {Scene} scene */
  draw(scene) {
    this._readLogs(scene);
    const longestLogLength = Math.max(...this._logs.map(({ entries }) => entries.length));
    this._isCompact = longestLogLength > this._grid.columnsThatFit(WIDE_COLUMN_WIDTH);
    this._grid.setColumnWidth(this._isCompact ? COMPACT_COLUMN_WIDTH : WIDE_COLUMN_WIDTH);
    const [from, to] = this._grid.visibleRange(longestLogLength, longestLogLength - 1);
    this._firstIndex = from;

    // The reader sees indexes that begin at 1, as in the Raft paper.
    const headings = Array.from({ length: to - from }, (_, i) => String(from + i + 1));
    this._grid.draw(
      this._logs.map((log) => this._row(log, log.differsFrom !== null)),
      headings,
      (row, column) => this._cell(row, from + column),
      {
        before: from > 0 ? `${from} earlier ${entriesNoun(from)}` : "",
        after: to < longestLogLength ? `${longestLogLength - to} later` : "",
      },
    );
    setText(this._legend, this._legendText());
  }

  /** @param {Scene} scene */
  text(scene) {
    this._readLogs(scene);
    const referenceId = this._reference.node.id;
    const clauses = this._logs.map(({ node, entries, committed, differsFrom }) =>
      joinPresent(", ", [
        `${node.id}: ${entries.length} ${entriesNoun(entries.length)}`,
        committed !== null && `${committed} committed`,
        differsFrom !== null && `differs from ${referenceId} from index ${differsFrom + 1}`,
      ])
    );
    return clauses.join("; ");
  }

  /** @param {Scene} scene */
  _readLogs(scene) {
    if (scene === this._scene) return;
    this._scene = scene;
    const { byNode } = gather(this._trace, LogChanges);
    const nodes = scene.nodes.filter(({ id }) => byNode.has(id));
    const logs = nodes.map((node) => readLog(this._trace, node));
    this._reference = logs.reduce((best, log) => compareAuthority(log, best) > 0 ? log : best);
    this._logs = logs.map((log) => ({
      ...log,
      differsFrom: firstDifference(log, this._reference),
    }));
  }

  /**
   * Return the event since which a log has held an entry, or null if there is none.
   * @param {Log} log
   * @param {number} index
   */
  _eventThatStored({ node, entries }, index) {
    const trace = this._trace;
    const changes = gather(trace, LogChanges).byNode.get(node.id);
    const pastChanges = changes.slice(0, countHappened(changes, this._scene.count));
    let earliestSeq = null;
    for (const seq of pastChanges.reverse()) {
      // The entry may have been at another index, if the log has since been compacted.
      /** @type {Value[]} */
      const oldEntries = readAttribute(trace, node.id, trace.data[seq], "log");
      if (!oldEntries.some((entry) => isSameEntry(entry, entries[index]))) break;
      earliestSeq = seq;
    }
    return earliestSeq;
  }

  /**
   * @param {Log} log
   * @param {boolean} differs
   * @returns {Row}
   */
  _row({ node, entries, committed }, differs) {
    let subtitle = "";
    if (node.up) {
      if (node === this._reference.node && node.look === "leader") subtitle += "♛ ";
      if (committed !== null) subtitle += `commit ${committed}`;
      if (differs) subtitle += " · differs";
    } else {
      subtitle = entries.length ? "crashed, on disk" : "crashed";
    }
    return { id: node.id, subtitle, kind: `lk-row-${node.look}` };
  }

  /**
   * @param {number} row
   * @param {number} index
   * @returns {Cell | null}
   */
  _cell(row, index) {
    const { node, entries } = this._logs[row];
    if (entries[index] === DISCARDED) {
      return {
        text: this._isCompact ? "·" : "discarded",
        title: `${node.id} has discarded index ${index + 1}`,
        kind: "lk-is-short",
      };
    }
    if (index < entries.length) return this._entryCell(row, index);

    // A log that ends before the first column must not look empty.
    if (index > this._firstIndex || !entries.length) return null;
    return {
      text: this._isCompact ? `…${entries.length}` : `ends at ${entries.length}`,
      title: `${node.id}'s log ends at ${entries.length}`,
      kind: "lk-is-short",
    };
  }

  /**
   * @param {number} row
   * @param {number} index
   * @returns {Cell}
   */
  _entryCell(row, index) {
    const { node, entries, committed, applied, differsFrom } = this._logs[row];
    const entry = entries[index];
    const term = termOf(entry);
    const command = commandOf(entry);
    const isApplied = index < (applied ?? 0);
    const isCommitted = index < (committed ?? 0);
    const differs = differsFrom !== null && index >= differsFrom;
    /** @type {keyof typeof STATUS_SIGNS} */
    let status = "stored";
    if (isApplied) status = "applied";
    else if (isCommitted) status = "committed";

    let sign = differs ? "≠" : "";
    let text = String(term ?? "•");
    if (!this._isCompact) {
      sign += STATUS_SIGNS[status];
      const shortCommand = clip(command, differs ? 8 : 9);
      text = term === null ? shortCommand : `${term} ${shortCommand}`;
    }

    const positionText = joinPresent(", ", [
      node.id,
      `index ${index + 1}`,
      term !== null && `term ${term}`,
    ]);
    const difference = differs && `differs from the log of ${this._reference.node.id}`;
    const tooltipLines = [
      `${positionText}: ${command}`,
      joinPresent(", ", [status, difference]),
      clip(repr(entry), 300),
    ];
    const logName = attributeName(this._trace, node.id, node.attributes, "log");
    const isNew = node.changed.has(logName) && index === entries.length - 1;
    const cellClasses = classes(
      "lk-is-entry",
      isApplied && "lk-is-done",
      `lk-is-hue-${(term ?? 0) % HUE_COUNT}`,
      isCommitted && "lk-is-sure",
      differs && "lk-is-other",
      isNew && "lk-is-new",
    );
    return { sign, text, kind: cellClasses, title: tooltipLines.join("\n"), clickable: true };
  }

  _legendText() {
    const { id, look } = this._reference.node;
    const reference = look === "leader" ? `${id}, the leader,` : id;
    return [
      "Number: the entry's term",
      "dashed: only stored",
      this._isCompact ? "solid: committed · with a bar: applied" : "✓ committed · ✓✓ applied",
      `≠ and italic: not what ${reference} has at this index`,
    ].join(" · ");
  }
}

/** @param {number} count */
function entriesNoun(count) {
  return count === 1 ? "entry" : "entries";
}
