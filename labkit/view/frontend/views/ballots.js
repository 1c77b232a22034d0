/* The ballots of Paxos, with a column for each ballot and a row for each node: who promised, who
   accepted which value, and whether that value was chosen. */
import { classes, html } from "../base/dom.js";
import { hiddenColumns } from "../base/format.js";
import { gather, readAttribute } from "../data/gather.js";
import { Grid } from "../charts/grid.js";
import { currentIndex, updatedAttributes } from "../data/indexes.js";
import { clip, formatSeconds, plural, repr } from "../base/words.js";

/** @import { Cell, Row } from "../charts/grid.js" */
/** @import { Trace } from "../data/trace.js" */
/** @import { Handlers, Scene, SceneNode, Value, Values, View } from "../types.d.ts" */

const COLUMN_WIDTH = 118;
/** The description for screen readers mentions this many of the latest ballots. */
const BALLOTS_IN_TEXT = 3;
/** The attributes that this view reads, as keys of CONVENTIONAL_NAMES in gather.js. */
const ATTRIBUTE_MEANINGS = ["promised", "accepted", "value", "tried", "chosen"];

/** @typedef {{number: Value, value: Value}} Proposal */

/**
 * @typedef {object} Ballot
 * @property {Value} number
 * @property {number} seq Its first event.
 * @property {string | null} proposer
 * @property {Map<string, {seq: number, prior: Proposal | null}>} promises By node, with the
 *   proposal that the node had accepted before.
 * @property {Map<string, {seq: number, value: Value}>} accepts By node, in order of time.
 */

/**
 * A ballot at one moment.
 * @typedef {object} Progress
 * @property {boolean} hasBegun
 * @property {number} promises
 * @property {number} accepts
 * @property {Value} value The value that it proposes, or undefined until a node has accepted it.
 * @property {boolean} isChosen
 */

/** @type {View} */
export const ballotsView = {
  name: "ballots",
  title: "Ballots",
  buttonOrder: 5,
  whyEmpty(trace) {
    const { all, knowsAcceptances } = gather(trace, Ballots);
    if (all.length && knowsAcceptances) return null;
    if (all.length) {
      // With only the promises, a ballot that has succeeded would be shown as preempted.
      return "For a single decision only: no node has a public attribute `accepted_n`. " +
        'If yours has another name, say which: `drawn = {"accepted": "my_number"}`.';
    }
    return "No ballot yet: no node has a public attribute `promised` or `accepted_n` that is " +
      "set. Run the cluster for longer, or name your attribute: " +
      '`drawn = {"promised": "my_promise"}`.';
  },
  create: (trace, handlers) => new BallotsPanel(trace, handlers),
};

/** All ballots, reconstructed from the changes of the nodes' public attributes. */
class Ballots {
  /** @type {Ballot[]} In the order of their numbers. */
  all = [];
  /** @type {{node: string, value: Value, seq: number}[]} When each node learned a chosen value. */
  learned = [];
  /** Whether a node has an attribute for the ballot that it has accepted. */
  knowsAcceptances = false;
  /** @type {Map<string, Ballot>} By the JSON of the number. */
  _byNumber = new Map();
  /** @type {Map<string, Values>} Each node's current attributes, by meaning. */
  _attributes = new Map();

  /**
   * @param {Trace} trace
   * @param {number} seq
   */
  take(trace, seq) {
    const id = trace.node[seq];
    if (trace.kind[seq] === "crash") this._attributes.delete(id);
    if (trace.kind[seq] !== "state") return;
    const attributesBefore = this._attributes.get(id) ?? {};
    const attributesAfter = updatedAttributes(trace, seq, ATTRIBUTE_MEANINGS, attributesBefore);
    this._attributes.set(id, attributesAfter);
    const isAcceptor = attributesAfter.promised !== undefined ||
      attributesAfter.accepted !== undefined;
    if (!isAcceptor) return;
    if (attributesAfter.accepted !== undefined) this.knowsAcceptances = true;

    const hasChanged = (/** @type {string} */ meaning) =>
      JSON.stringify(attributesAfter[meaning]) !== JSON.stringify(attributesBefore[meaning]);
    if (isBallotNumber(attributesAfter.tried) && hasChanged("tried")) {
      this._ballot(attributesAfter.tried, seq).proposer ??= id;
    }
    if (isBallotNumber(attributesAfter.promised) && hasChanged("promised")) {
      const { promises } = this._ballot(attributesAfter.promised, seq);
      const hadAccepted = isBallotNumber(attributesBefore.accepted);
      const priorAcceptance = hadAccepted
        ? { number: attributesBefore.accepted, value: attributesBefore.value }
        : null;
      if (!promises.has(id)) promises.set(id, { seq, prior: priorAcceptance });
    }
    if (isBallotNumber(attributesAfter.accepted) && hasChanged("accepted")) {
      const { accepts } = this._ballot(attributesAfter.accepted, seq);
      if (!accepts.has(id)) accepts.set(id, { seq, value: attributesAfter.value });
    }
    if (attributesAfter.chosen != null && hasChanged("chosen")) {
      this.learned.push({ node: id, value: attributesAfter.chosen, seq });
    }
  }

  /**
   * Return the ballot with a number. If it is new, it begins at the event `seq`.
   * @param {Value} number
   * @param {number} seq
   */
  _ballot(number, seq) {
    const key = JSON.stringify(number);
    if (!this._byNumber.has(key)) {
      /** @type {Ballot} */
      const ballot = { number, seq, proposer: null, promises: new Map(), accepts: new Map() };
      const nextIndex = this.all.findIndex((other) => isLowerBallot(number, other.number));
      this.all.splice(nextIndex < 0 ? this.all.length : nextIndex, 0, ballot);
      this._byNumber.set(key, ballot);
    }
    return this._byNumber.get(key);
  }
}

/**
 * Return false for the values by which programs mean "no ballot yet".
 * @param {Value} value
 */
function isBallotNumber(value) {
  return value != null && value !== 0 && value !== -1;
}

/**
 * Compare ballot numbers, which may be tuples such as (round, node).
 * @param {Value} number
 * @param {Value} other
 */
function isLowerBallot(number, other) {
  if (!Array.isArray(number) || !Array.isArray(other)) return number < other;
  const index = number.findIndex((part, i) => part !== other[i]);
  return index >= 0 && (index >= other.length || number[index] < other[index]);
}

/** @param {Value} value */
function formatValue(value) {
  return typeof value === "string" ? value : repr(value);
}

class BallotsPanel {
  /** @type {Ballot[]} The ballots that have a column now. */
  _visible = [];

  /**
   * @param {Trace} trace
   * @param {Handlers} handlers
   */
  constructor(trace, { goTo, select, refresh }) {
    this._trace = trace;
    this._majority = Math.floor(trace.nodes.length / 2) + 1;
    this._grid = new Grid({
      label: "Ballots",
      corner: "ballot",
      columnWidth: COLUMN_WIDTH,
      onpage: refresh,
      onrow: (id) => select({ type: "node", id }),
      onpick: (row, column) => {
        const ballot = this._visible[column];
        const id = trace.nodes[row]; // This is undefined for a heading.
        const action = ballot.accepts.get(id) ?? ballot.promises.get(id);
        goTo(action?.seq ?? ballot.seq);
      },
    });
    const legend =
      "○ promised, “had 3”: it reported that it had accepted ballot 3 · ● accepted · " +
      `✓ chosen: accepted by a majority (${this._majority} of ${trace.nodes.length})`;
    this.element = this._grid.element;
    this.element.append(html("p", { class: "lk-note" }, legend));
  }

  /** @param {number} width */
  resize(width) {
    this._grid.resize(width);
  }

  /** @param {Scene} scene */
  draw({ nodes, count }) {
    const ballots = gather(this._trace, Ballots).all;
    const currentColumn = currentIndex(ballots, count);
    const range = this._grid.visibleRange(ballots.length, currentColumn);
    this._visible = ballots.slice(...range);

    const progressByBallot = new Map(
      ballots.map((ballot) => [ballot, this._progress(ballot, count)]),
    );
    const chosenBallots = [...progressByBallot.values()].filter(({ isChosen }) => isChosen);
    const hasConflict = new Set(chosenBallots.map(({ value }) => JSON.stringify(value))).size > 1;

    const headings = this._visible.map((ballot) => {
      const isCurrent = ballot === ballots[currentColumn];
      return this._heading(ballot, progressByBallot.get(ballot), { isCurrent, hasConflict });
    });
    this._grid.draw(
      nodes.map((node) => this._row(node)),
      headings,
      (row, column) => {
        const ballot = this._visible[column];
        return this._cell(nodes[row].id, ballot, progressByBallot.get(ballot), count);
      },
      hiddenColumns("ballot", range, ballots.length),
    );
  }

  /** @param {Scene} scene */
  text({ count }) {
    const { all, learned } = gather(this._trace, Ballots);
    const begunBallots = all.filter(({ seq }) => seq < count);
    const clauses = begunBallots.slice(-BALLOTS_IN_TEXT).map((ballot) => {
      const { promises, accepts, value, isChosen } = this._progress(ballot, count);
      const name = `ballot ${formatValue(ballot.number)} by ${ballot.proposer ?? "?"}`;
      if (isChosen) return `${name}: ${formatValue(value)} chosen by ${accepts}`;
      const countsText = `${name}: ${promises} promised, ${accepts} accepted`;
      return value === undefined ? countsText : `${countsText} ${formatValue(value)}`;
    });
    for (const { node, value, seq } of learned) {
      if (seq < count) clauses.push(`${node} learned ${formatValue(value)}`);
    }
    return `${plural(begunBallots.length, "ballot")} so far. ${clauses.join("; ")}`;
  }

  /**
   * @param {Ballot} ballot
   * @param {number} count How many events have happened.
   * @returns {Progress}
   */
  _progress(ballot, count) {
    const accepts = [...ballot.accepts.values()].filter(({ seq }) => seq < count);
    // A node that accepts a ballot also raises its promise, but that is not a reply in phase 1.
    const promises = [...ballot.promises].filter(([id, { seq }]) =>
      seq < count && ballot.accepts.get(id)?.seq !== seq
    );
    return {
      hasBegun: ballot.seq < count,
      promises: promises.length,
      accepts: accepts.length,
      value: accepts[0]?.value,
      isChosen: accepts.length >= this._majority,
    };
  }

  /**
   * @param {Ballot} ballot
   * @param {Progress} progress
   * @param {{isCurrent: boolean, hasConflict: boolean}} context
   * @returns {Cell}
   */
  _heading(ballot, progress, { isCurrent, hasConflict }) {
    const { hasBegun, value, isChosen } = progress;
    const status = this._status(progress, isCurrent);
    let proposal = `by ${ballot.proposer ?? "?"}`;
    let name = `ballot ${formatValue(ballot.number)}`;
    if (value !== undefined) {
      proposal += ` · ${clip(formatValue(value), 9)}`;
      name += `: ${formatValue(value)}`;
    }
    const isViolation = isChosen && hasConflict;
    return {
      text: `ballot ${clip(formatValue(ballot.number), 9)}\n${proposal}\n${status}`,
      title: isViolation ? "Two different values were chosen!" : `Go to ${name}, ${status}`,
      kind: classes(
        isChosen && "lk-is-won",
        isCurrent && "lk-is-here",
        !hasBegun && "lk-is-future",
        isViolation && "lk-is-alarm",
      ),
      clickable: true,
    };
  }

  /**
   * @param {Progress} progress
   * @param {boolean} isCurrent Whether it is the highest ballot that has begun.
   */
  _status({ hasBegun, promises, accepts, value, isChosen }, isCurrent) {
    if (!hasBegun) return "not started yet";
    if (isChosen) return `✓ ${clip(formatValue(value), 9)} chosen`;
    if (!isCurrent) {
      return accepts ? `preempted: ${accepts} accepted` : `preempted: ${promises} promised`;
    }
    if (accepts) return `${accepts} of ${this._majority} accepted`;
    if (promises) return `${promises} of ${this._majority} promised`;
    return "asks";
  }

  /**
   * @param {SceneNode} node
   * @returns {Row}
   */
  _row({ id, look, attributes, up }) {
    const chosenValue = readAttribute(this._trace, id, attributes, "chosen");
    const promisedBallot = readAttribute(this._trace, id, attributes, "promised");
    let subtitle = "";
    if (!up) subtitle = "crashed";
    else if (chosenValue != null) subtitle = `✓ ${clip(formatValue(chosenValue), 12)}`;
    else if (isBallotNumber(promisedBallot)) subtitle = `promised ${formatValue(promisedBallot)}`;
    return { id, subtitle, kind: `lk-row-${look}` };
  }

  /**
   * @param {string} id
   * @param {Ballot} ballot
   * @param {Progress} progress
   * @param {number} count
   * @returns {Cell}
   */
  _cell(id, ballot, { hasBegun, isChosen }, count) {
    const name = `ballot ${formatValue(ballot.number)}`;
    const accept = ballot.accepts.get(id);
    if (accept && accept.seq < count) {
      const time = formatSeconds(this._trace.time[accept.seq]);
      return {
        sign: "●",
        text: clip(formatValue(accept.value), 13),
        title: `${id} accepted ${name}: ${formatValue(accept.value)}, at ${time}`,
        kind: isChosen ? "lk-is-winner" : "lk-is-voted",
        clickable: true,
      };
    }

    const promise = ballot.promises.get(id);
    if (promise && promise.seq < count) {
      const { seq, prior } = promise;
      const text = prior
        ? `had ${formatValue(prior.number)}: ${formatValue(prior.value)}`
        : "promised";
      const title = `${id} promised ${name} at ${formatSeconds(this._trace.time[seq])}`;
      return {
        sign: "○",
        text: clip(text, 14),
        title: prior ? `${title}; it ${text}` : title,
        kind: "lk-is-stood",
        clickable: true,
      };
    }
    return { text: "·", kind: classes("lk-is-none", !hasBegun && "lk-is-future") };
  }
}
