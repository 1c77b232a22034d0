/* Atomic commitment. A table shows what each node knows about each transaction at the cursor. Below
   it, one transaction is drawn over time: the votes, the periods of doubt, and the decision. */
import { classes, html, setText, svg } from "../base/dom.js";
import { CHARACTER_WIDTH, hiddenColumns } from "../base/format.js";
import { gather } from "../data/gather.js";
import { Grid } from "../charts/grid.js";
import { appendTo, currentIndex, getOrCreate, latestChange } from "../data/indexes.js";
import { Lanes } from "../charts/lanes.js";
import { clip, formatSeconds, plural } from "../base/words.js";

/** @import { Cell, Row } from "../charts/grid.js" */
/** @import { Area } from "../charts/lanes.js" */
/** @import { Trace } from "../data/trace.js" */
/** @import { Handlers, Scene, SceneNode, Value, Values, View } from "../types.d.ts" */

/**
 * What a node can know about a transaction. The keys are also part of CSS classes. A phase with a
 * pattern is recognized by the word that a program stores for it.
 * @type {Record<string, {sign: string, text: string, cellClass: string, pattern?: RegExp}>}
 */
const PHASES = {
  asks: { sign: "…", text: "collects votes", cellClass: "lk-is-stood" },
  doubt: {
    sign: "?",
    text: "in doubt",
    cellClass: "lk-is-stood",
    pattern: /^(yes|ready|prepared|uncertain|voted|voted.yes|in.doubt)$/i,
  },
  pre: {
    sign: "◐",
    text: "ready to commit",
    cellClass: "lk-is-voted",
    pattern: /^pre.?commit(ted)?$/i,
  },
  commit: {
    sign: "✓",
    text: "commit",
    cellClass: "lk-is-winner",
    pattern: /^(commit|committed|end|done)$/i,
  },
  abort: {
    sign: "✗",
    text: "abort",
    cellClass: "lk-is-abort",
    pattern: /^(abort|aborted|no|voted.no)$/i,
  },
  down: { sign: "×", text: "crashed", cellClass: "lk-is-none" },
  none: { sign: "", text: "no record", cellClass: "lk-is-none" },
};
const FINAL_PHASES = new Set(["commit", "abort", "none"]);
/** Other protocols use these words too, so they alone do not show that there are transactions. */
const COMMON_WORDS = /^(ready|voted|end|done|no)$/i;

/** A program for a single transaction keeps its phase in an attribute with one of these names. */
const PHASE_ATTRIBUTES = new Set(["state", "status", "phase", "decision", "outcome", "vote"]);
const SINGLE_TRANSACTION_ID = "";
/** These attributes hold a client's data, in which a word such as "yes" means nothing. */
const DATA_ATTRIBUTES = new Set(["store", "writes", "sessions", "data", "kv"]);

/* Sizes in pixels. A final phase lasts forever, so its bar is only as wide as its label needs. */
const COLUMN_WIDTH = 104;
const FINAL_BAR_WIDTH = 74;
const MIN_BAR_WIDTH = 3;

/** A transaction that the reader picked stays picked until this long after its last event. */
const PICK_LINGER_SECONDS = 0.05;
const MIN_PERIOD_SECONDS = 0.01;
/** The time axis is fitted again only when its end has grown by this factor, to avoid jitter. */
const REFIT_FACTOR = 1.1;
/** The description for screen readers mentions this many of the latest transactions. */
const TRANSACTIONS_IN_TEXT = 3;
const LEGEND = "… collects votes, one tick per vote received · " +
  "? voted yes, in doubt: can neither commit nor abort · ◐ ready to commit · ✓ commit · " +
  "✗ abort · × crashed";

/**
 * @typedef {object} PhaseChange
 * @property {number} seq
 * @property {string} phase A key of PHASES.
 * @property {string} [word] The program's own word for it.
 */

/**
 * @typedef {object} Vote
 * @property {number} seq The event at which it was counted.
 * @property {string} coordinator
 * @property {string} voter
 */

/**
 * @typedef {object} Transaction
 * @property {string} id
 * @property {number} seq Its first event.
 * @property {number} lastSeq Its last change of phase.
 * @property {Map<string, PhaseChange[]>} changesByNode
 * @property {Vote[]} votes
 */

/** @type {View} */
export const commitView = {
  name: "commit",
  title: "Atomic commit",
  buttonOrder: 6,
  everyFrame: true,
  whyEmpty(trace) {
    if (gather(trace, Transactions).isCommitProtocol) return null;
    return "No transaction yet: no node has a public attribute that records yes, commit or abort " +
      'for a transaction, such as `log = {1: "yes"}` or `decision = {1: "commit"}`. ' +
      "Run the cluster for longer.";
  },
  create: (trace, handlers) => new CommitPanel(trace, handlers),
};

/** All transactions, reconstructed from the changes of the nodes' public attributes. */
class Transactions {
  /** @type {Transaction[]} In order of appearance. */
  all = [];
  /** @type {Set<string>} The nodes that have counted votes. */
  coordinators = new Set();
  /** Whether a node has stored a word such as "abort". Votes prove nothing: Paxos has them too. */
  isCommitProtocol = false;
  /** @type {Map<string, Transaction>} */
  _byId = new Map();
  /**
   * For each node, the words that it has stored, by attribute and transaction.
   * @type {Map<string, Map<string, string>>}
   */
  _wordsByNode = new Map();
  /** @type {Map<string, Set<string>>} The voters so far, by coordinator and transaction. */
  _voters = new Map();
  /** @type {Set<string>} The nodes that have started, but not yet shown what they remember. */
  _starting = new Set();

  /**
   * @param {Trace} trace
   * @param {number} seq
   */
  take(trace, seq) {
    const node = trace.node[seq];
    const kind = trace.kind[seq];
    if (kind === "start") {
      this._starting.add(node);
    } else if (kind === "crash") {
      this._wordsByNode.delete(node);
      this._replacePhases(node, (phase) => !FINAL_PHASES.has(phase), { seq, phase: "down" });
    } else if (kind === "state") {
      for (const [name, value] of Object.entries(trace.data[seq])) {
        if (!DATA_ATTRIBUTES.has(name)) this._takeAttribute(node, seq, name, value);
      }
      // Whatever a node does not recover when it starts, it has forgotten.
      const isFirstState = this._starting.delete(node);
      if (isFirstState) {
        this._replacePhases(node, (phase) => phase === "down", { seq, phase: "none" });
      }
    }
  }

  /**
   * @param {string} node
   * @param {number} seq
   * @param {string} name
   * @param {Value} value
   */
  _takeAttribute(node, seq, name, value) {
    if (PHASE_ATTRIBUTES.has(name) && phaseOf(value)) {
      this._setPhase(node, SINGLE_TRANSACTION_ID, { seq, phase: phaseOf(value), word: value });
    }
    if (!isDictionary(value)) return;
    if (/vote/i.test(name)) {
      this._takeVotes(node, seq, value);
      return;
    }
    const words = getOrCreate(this._wordsByNode, node, () => new Map());
    for (const [id, word] of Object.entries(value)) {
      const key = `${name} ${id}`;
      if (words.get(key) === word || !phaseOf(word)) continue;
      words.set(key, word);
      this._setPhase(node, id, { seq, phase: phaseOf(word), word });
    }
  }

  /**
   * @param {string} coordinator
   * @param {number} seq
   * @param {Values} votesByTransaction Each is a list of voters, or a dictionary with them as keys.
   */
  _takeVotes(coordinator, seq, votesByTransaction) {
    for (const [id, votes] of Object.entries(votesByTransaction)) {
      if (!Array.isArray(votes) && !isDictionary(votes)) continue;
      /** @type {string[]} */
      const voters = Array.isArray(votes) ? votes : Object.keys(votes);
      this.coordinators.add(coordinator);

      const key = `${coordinator} ${id}`;
      const previousVoters = this._voters.get(key);
      if (!previousVoters) this._setPhase(coordinator, id, { seq, phase: "asks" });
      for (const voter of voters) {
        if (!previousVoters?.has(voter)) this._byId.get(id).votes.push({ seq, coordinator, voter });
      }
      this._voters.set(key, new Set(voters));
    }
  }

  /**
   * Apply a change to every transaction in which a node's phase meets a condition.
   * @param {string} node
   * @param {(phase: string) => boolean} shouldReplace
   * @param {PhaseChange} change
   */
  _replacePhases(node, shouldReplace, change) {
    for (const { id, changesByNode } of this.all) {
      const phase = changesByNode.get(node)?.at(-1).phase;
      if (phase && shouldReplace(phase)) this._setPhase(node, id, change);
    }
  }

  /**
   * @param {string} node
   * @param {string} id The transaction. If it is new, it begins with this change.
   * @param {PhaseChange} change
   */
  _setPhase(node, id, change) {
    const { seq, phase, word } = change;
    if (word && !COMMON_WORDS.test(word)) this.isCommitProtocol = true;
    if (!this._byId.has(id)) {
      this.all.push({ id, seq, lastSeq: seq, changesByNode: new Map(), votes: [] });
      this._byId.set(id, this.all.at(-1));
    }
    const transaction = this._byId.get(id);
    const changes = transaction.changesByNode.get(node) ?? [];
    const previousChange = changes.at(-1);
    if (previousChange?.phase === phase) return;
    // If several attributes change in one event, the last one counts.
    if (previousChange?.seq === seq && phase !== "asks") changes.pop();
    appendTo(transaction.changesByNode, node, change);
    transaction.lastSeq = seq;
  }
}

/**
 * Return the key of PHASES that a value stands for, if any.
 * @param {Value} value
 */
function phaseOf(value) {
  if (typeof value !== "string") return undefined;
  return Object.keys(PHASES).find((phase) => PHASES[phase].pattern?.test(value));
}

/** @param {Value} value */
function isDictionary(value) {
  return value !== null && typeof value === "object" && !Array.isArray(value) && !value.$;
}

/**
 * Return a node's latest change of phase among the first `count` events, if any.
 * @param {Transaction} transaction
 * @param {string} node
 * @param {number} count
 */
function phaseAt({ changesByNode }, node, count) {
  return latestChange(changesByNode.get(node) ?? [], count);
}

/** @param {Transaction} transaction */
function nameOf({ id }) {
  return id === SINGLE_TRANSACTION_ID ? "the transaction" : `T${id}`;
}

/**
 * Summarize a transaction after `count` events.
 * @param {Transaction} transaction
 * @param {number} count
 */
function outcomeAt(transaction, count) {
  const phases = new Set();
  for (const node of transaction.changesByNode.keys()) {
    const change = phaseAt(transaction, node, count);
    if (change) phases.add(change.phase);
  }
  if (phases.has("commit") && phases.has("abort")) {
    return { text: "‼ commit and abort", isViolation: true };
  }

  const caveat = phases.has("doubt") ? ", not yet known to all" : "";
  let text = phases.size ? "? undecided" : "not started yet";
  if (phases.has("commit")) text = `✓ commit${caveat}`;
  if (phases.has("abort")) text = `✗ abort${caveat}`;
  return { text, isViolation: false };
}

/** @param {number} rowCount */
function laneHeight(rowCount) {
  if (rowCount <= 8) return 26;
  return rowCount <= 20 ? 17 : 9;
}

class CommitPanel {
  /** @type {Transaction[]} The transactions that have a column now. */
  _visible = [];
  /** @type {Transaction | null} The transaction that the reader has clicked on. */
  _picked = null;
  /** @type {Transaction | null} The transaction in the lanes: the picked one, or the latest. */
  _current = null;
  /** The end of the period to which the time axis was fitted. */
  _fittedUntil = 0;
  _tableKey = "";
  _lanesHeading = html("p", { class: "lk-note" });

  /**
   * @param {Trace} trace
   * @param {Handlers} handlers
   */
  constructor(trace, { goTo, seek, refresh, select }) {
    this._trace = trace;
    this._goTo = goTo;
    const selectNode = (/** @type {string} */ id) => select({ type: "node", id });
    this._grid = new Grid({
      label: "What every node knows about each transaction",
      corner: "transaction",
      columnWidth: COLUMN_WIDTH,
      onpage: refresh,
      onrow: selectNode,
      onpick: (row, column) => {
        const transaction = this._visible[column];
        const changes = transaction.changesByNode.get(trace.nodes[row]); // Undefined for a heading.
        goTo(changes?.at(-1).seq ?? transaction.seq);
        this._picked = transaction;
      },
    });
    this._lanes = new Lanes(trace, {
      label: "One transaction over time",
      rows: () => trace.nodes,
      rowHeight: laneHeight,
      idealSeconds: () => MIN_PERIOD_SECONDS, // `_drawLanes` always sets the period.
      paint: (area) => trace.nodes.map((node, row) => this._paintLane(area, node, area.y(row))),
      contentKey: () => `${this._current.id} ${this._current.lastSeq}`,
      seek,
      refresh,
      onrow: selectNode,
    });
    const legend = html("p", { class: "lk-note" }, LEGEND);
    this.element = html(
      "div",
      {},
      this._grid.element,
      html("div", { class: "lk-history" }, this._lanesHeading, this._lanes.element, legend),
    );
  }

  /** @param {number} width */
  resize(width) {
    this._grid.resize(width);
    this._lanes.resize(width);
  }

  /** @param {Scene} scene */
  draw(scene) {
    const transactions = gather(this._trace, Transactions).all;
    if (this._picked) {
      const lingersUntil = this._trace.time[this._picked.lastSeq] + PICK_LINGER_SECONDS;
      if (scene.count <= this._picked.seq || scene.time > lingersUntil) this._picked = null;
    }
    const previousTransaction = this._current;
    this._current = this._picked ?? transactions[currentIndex(transactions, scene.count)];
    this._drawTable(scene, transactions);
    this._drawLanes(scene, this._current !== previousTransaction);
  }

  /** @param {Scene} scene */
  text({ count }) {
    const begunTransactions = gather(this._trace, Transactions).all.filter(({ seq }) =>
      seq < count
    );
    const clauses = begunTransactions.slice(-TRANSACTIONS_IN_TEXT).map((transaction) => {
      const phases = [];
      for (const node of this._trace.nodes) {
        const change = phaseAt(transaction, node, count);
        if (change) phases.push(`${node} ${PHASES[change.phase].text}`);
      }
      return `${nameOf(transaction)}: ${outcomeAt(transaction, count).text} (${phases.join(", ")})`;
    });
    return `${plural(begunTransactions.length, "transaction")} so far. ${clauses.join("; ")}`;
  }

  /* --- The table --- */

  /**
   * @param {Scene} scene
   * @param {Transaction[]} transactions
   */
  _drawTable({ nodes, count }, transactions) {
    const range = this._grid.visibleRange(transactions.length, transactions.indexOf(this._current));
    const key = `${count} ${this._trace.length} ${this._current.id} ${range}`;
    if (key === this._tableKey) return;
    this._tableKey = key;

    this._visible = transactions.slice(...range);
    this._grid.draw(
      nodes.map((node) => this._row(node)),
      this._visible.map((transaction) => this._heading(transaction, count)),
      (row, column) => this._cell(nodes[row], this._visible[column], count),
      hiddenColumns("transaction", range, transactions.length),
    );
  }

  /**
   * @param {SceneNode} node
   * @returns {Row}
   */
  _row({ id, look, up }) {
    const { coordinators } = gather(this._trace, Transactions);
    const role = coordinators.has(id) ? "coordinator" : "participant";
    return { id, subtitle: up ? role : `${role}, down`, kind: `lk-row-${look}` };
  }

  /**
   * @param {Transaction} transaction
   * @param {number} count
   * @returns {Cell}
   */
  _heading(transaction, count) {
    const { text, isViolation } = outcomeAt(transaction, count);
    return {
      text: `${nameOf(transaction)}\n${text}`,
      title: `Go to ${nameOf(transaction)}`,
      kind: classes(
        isViolation && "lk-is-alarm",
        transaction === this._current && "lk-is-here",
        transaction.seq >= count && "lk-is-future",
      ),
      clickable: true,
    };
  }

  /**
   * @param {SceneNode} node
   * @param {Transaction} transaction
   * @param {number} count
   * @returns {Cell}
   */
  _cell({ id, up }, transaction, count) {
    const change = phaseAt(transaction, id, count);
    if (!change) return { text: "·", kind: "lk-is-none" };
    const { sign, text, cellClass } = PHASES[change.phase];
    const sinceText = formatSeconds(this._trace.time[change.seq]);
    const cell = {
      sign,
      text,
      title: `${id}, ${nameOf(transaction)}: ${text} since ${sinceText}`,
      kind: classes(cellClass, !up && "lk-is-future"),
      clickable: true,
    };
    if (change.phase === "asks") {
      const votes = transaction.votes.filter((vote) => vote.coordinator === id && vote.seq < count);
      cell.text = `${votes.length} of ${this._trace.nodes.length - 1} yes`;
    }
    return cell;
  }

  /* --- The current transaction over time --- */

  /**
   * @param {Scene} scene
   * @param {boolean} isNewTransaction
   */
  _drawLanes(scene, isNewTransaction) {
    const { time, now } = this._trace;
    const transaction = this._current;
    const finalChanges = [...transaction.changesByNode.values()].map((changes) => changes.at(-1));
    const isOpen = finalChanges.some(({ phase }) => phase === "doubt" || phase === "asks");
    const start = time[transaction.seq];
    const end = Math.max(isOpen ? now : time[transaction.lastSeq], start + MIN_PERIOD_SECONDS);
    if (isNewTransaction || end > this._fittedUntil * REFIT_FACTOR) {
      this._fittedUntil = end;
      this._lanes.showPeriod(start, end);
    }

    const outcome = outcomeAt(transaction, scene.count).text;
    setText(this._lanesHeading, `${nameOf(transaction)} over time: ${outcome}`);
    this._lanes.draw(scene, { followCursor: scene.time < end });
  }

  /**
   * Return a bar for each of a node's phases, and a tick for each vote that it has counted.
   * @param {Area} area
   * @param {string} node
   * @param {number} y
   */
  _paintLane(area, node, y) {
    const { time, now } = this._trace;
    const height = Math.min(18, area.rowHeight * 0.72);

    const changes = this._current.changesByNode.get(node) ?? [];
    const bars = changes.map((change, i) => {
      const x = area.x(time[change.seq]);
      const end = i + 1 < changes.length ? time[changes[i + 1].seq] : now;
      let width = Math.max(MIN_BAR_WIDTH, area.x(end) - x);
      if (FINAL_PHASES.has(change.phase)) width = Math.min(width, FINAL_BAR_WIDTH);
      return this._phaseBar(node, change, { x, y, width, height });
    });

    const votes = this._current.votes.filter(({ coordinator }) => coordinator === node);
    const ticks = votes.map(({ seq, voter }) =>
      svg(
        "g",
        { class: "lk-phase-vote lk-goes", onclick: () => this._goTo(seq) },
        svg("path", { d: `M${area.x(time[seq])} ${y - height / 2 - 3}v${height + 6}` }),
        svg("title", {}, `the vote of ${voter} arrives at ${formatSeconds(time[seq])}`),
      )
    );
    return [bars, ticks];
  }

  /**
   * @param {string} node
   * @param {PhaseChange} change
   * @param {{x: number, y: number, width: number, height: number}} box `y` is its middle.
   */
  _phaseBar(node, { seq, phase, word }, { x, y, width, height }) {
    const { sign, text } = PHASES[phase];
    const label = phase === "doubt" ? `${sign} ${word}, ${text}` : `${sign} ${text}`.trim();
    const maxLength = Math.floor((width - 8) / CHARACTER_WIDTH);
    const hasRoomForLabel = height > 12 && maxLength > 1;
    const ownWord = word && word !== phase ? ` (“${word}”)` : "";
    return svg(
      "g",
      { class: `lk-phase lk-phase-${phase} lk-goes`, onclick: () => this._goTo(seq) },
      svg("rect", { x, y: y - height / 2, width, height, rx: 3 }),
      hasRoomForLabel && svg("text", { x: x + 5, y, dy: "0.35em" }, clip(label, maxLength)),
      svg("title", {}, `${node}: ${text}${ownWord} from ${formatSeconds(this._trace.time[seq])}`),
    );
  }
}
