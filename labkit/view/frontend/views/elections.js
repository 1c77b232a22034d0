/* Elections, with a column for each term and a row for each node: who stood, who voted for whom,
   and who won. */
import { classes, html } from "../base/dom.js";
import { hiddenColumns } from "../base/format.js";
import { gather } from "../data/gather.js";
import { Grid } from "../charts/grid.js";
import { currentIndex, updatedAttributes } from "../data/indexes.js";
import { upperBound } from "../base/numbers.js";
import { isLeaderRole } from "../data/trace.js";
import { formatSeconds, plural } from "../base/words.js";

/** @import { Cell, Row } from "../charts/grid.js" */
/** @import { Trace } from "../data/trace.js" */
/** @import { Handlers, Scene, SceneNode, Values, View } from "../types.d.ts" */

const COLUMN_WIDTH = 92;
/** The description for screen readers mentions this many of the latest terms. */
const TERMS_IN_TEXT = 3;
const LEGEND = "♛ won · ▲ stood for election · → voted for · " +
  "‼ a second vote in one term, or a second winner";

/** @typedef {{voter: string, candidate: string, seq: number}} Vote */

/**
 * @typedef {object} Term
 * @property {number} number
 * @property {number} seq Its first event.
 * @property {Map<string, number>} candidacies For each candidate, the event at which it stood.
 * @property {Vote[]} votes
 * @property {Map<string, number>} victories For each winner, the event at which it became leader.
 */

/**
 * A term's election at one moment.
 * @typedef {object} Election
 * @property {Term} term
 * @property {boolean} hasBegun
 * @property {string[]} candidates
 * @property {Vote[]} votes
 * @property {string[]} winners
 */

/** @type {View} */
export const electionsView = {
  name: "elections",
  title: "Elections",
  buttonOrder: 3,
  whyEmpty(trace) {
    if (gather(trace, Terms).all.length) return null;
    return "No election yet: no node has a public attribute `term` above 0 with a `role` or " +
      "`voted_for`. Run the cluster for longer, or name your attribute: " +
      '`drawn = {"vote": "my_vote"}`.';
  },
  create: (trace, handlers) => new ElectionsPanel(trace, handlers),
};

/** All terms, reconstructed from the changes of the nodes' public attributes. */
class Terms {
  /** @type {Term[]} In the order of their numbers. */
  all = [];
  /** @type {Set<string>} The nodes that have had a term. Others take no part in elections. */
  members = new Set();
  /** @type {Map<string, Values>} Each node's current attributes, by meaning. */
  _attributes = new Map();

  /**
   * @param {Trace} trace
   * @param {number} seq
   */
  take(trace, seq) {
    const id = trace.node[seq];
    const kind = trace.kind[seq];
    if (kind === "start" || kind === "crash") this._attributes.delete(id);
    if (kind !== "state") return;
    const attributesBefore = this._attributes.get(id) ?? {};
    const attributesAfter = updatedAttributes(
      trace,
      seq,
      ["role", "term", "vote"],
      attributesBefore,
    );
    this._attributes.set(id, attributesAfter);
    if (typeof attributesAfter.term !== "number") return;
    this.members.add(id);
    const isLeader = isLeaderRole(attributesAfter.role);
    if (attributesAfter.term === 0 && !isLeader) return; // No election has begun yet.

    const { candidacies, votes, victories } = this._term(attributesAfter.term, seq);
    const isCandidate = /candidate/i.test(attributesAfter.role ?? "");
    if ((isCandidate || isLeader) && !candidacies.has(id)) candidacies.set(id, seq);
    if (isLeader && !victories.has(id)) victories.set(id, seq);
    if (typeof attributesAfter.vote === "string") {
      const isKnown = votes.some(({ voter, candidate }) =>
        voter === id && candidate === attributesAfter.vote
      );
      if (!isKnown) votes.push({ voter: id, candidate: attributesAfter.vote, seq });
    }
  }

  /**
   * Return the term with a number. If it is new, it begins at the event `seq`.
   * @param {number} number
   * @param {number} seq
   */
  _term(number, seq) {
    const nextIndex = upperBound(this.all, number, (term) => term.number);
    if (this.all[nextIndex - 1]?.number === number) return this.all[nextIndex - 1];
    /** @type {Term} */
    const term = { number, seq, candidacies: new Map(), votes: [], victories: new Map() };
    this.all.splice(nextIndex, 0, term);
    return term;
  }
}

/**
 * @param {Term} term
 * @param {number} count How many events have happened.
 * @returns {Election}
 */
function electionAt(term, count) {
  const nodesSoFar = (/** @type {Map<string, number>} */ seqByNode) =>
    [...seqByNode.keys()].filter((id) => seqByNode.get(id) < count);
  return {
    term,
    hasBegun: term.seq < count,
    candidates: nodesSoFar(term.candidacies),
    votes: term.votes.filter(({ seq }) => seq < count),
    winners: nodesSoFar(term.victories),
  };
}

/**
 * Return the event at which a term was won, or its first event if it never was.
 * @param {Term} term
 */
function decisiveEvent({ victories, seq }) {
  const [firstVictory] = victories.values();
  return firstVictory ?? seq;
}

/** @param {Election} election */
function describeOutcome({ candidates, votes, winners }) {
  if (winners.length > 1) return `${winners.join(", ")}: ${winners.length} winners!`;
  if (winners.length === 1) return `${winners[0]} won`;
  if (candidates.length > 1) return `${candidates.length} stand`;
  if (candidates.length === 1) return `${candidates[0]} stands`;
  return votes.length ? "open" : "not started yet";
}

class ElectionsPanel {
  /** @type {Term[]} The terms that have a column now. */
  _visible = [];
  /** @type {SceneNode[]} The nodes that have a row now. */
  _members = [];

  /**
   * @param {Trace} trace
   * @param {Handlers} handlers
   */
  constructor(trace, { goTo, select, refresh }) {
    this._trace = trace;
    this._grid = new Grid({
      label: "Elections by term",
      corner: "term",
      columnWidth: COLUMN_WIDTH,
      onpage: refresh,
      onrow: (id) => select({ type: "node", id }),
      onpick: (row, column) => goTo(this._eventOfCell(row, column)),
    });
    this.element = this._grid.element;
    this.element.append(html("p", { class: "lk-note" }, LEGEND));
  }

  /** @param {number} width */
  resize(width) {
    this._grid.resize(width);
  }

  /** @param {Scene} scene */
  draw({ nodes, count }) {
    const { all: terms, members } = gather(this._trace, Terms);
    const currentColumn = currentIndex(terms, count);
    const range = this._grid.visibleRange(terms.length, currentColumn);
    this._visible = terms.slice(...range);
    this._members = nodes.filter(({ id }) => members.has(id));

    const elections = this._visible.map((term) => electionAt(term, count));
    const headings = elections.map((election, column) =>
      this._heading(election, {
        isCurrent: election.term === terms[currentColumn],
        isSuperseded: elections[column + 1]?.hasBegun ?? false,
      })
    );
    this._grid.draw(
      this._members.map(nodeRow),
      headings,
      (row, column) => this._cell(this._members[row].id, elections[column]),
      hiddenColumns("term", range, terms.length),
    );
  }

  /** @param {Scene} scene */
  text({ count }) {
    const begunTerms = gather(this._trace, Terms).all.filter(({ seq }) => seq < count);
    const sentences = begunTerms.slice(-TERMS_IN_TEXT).map((term) => {
      const election = electionAt(term, count);
      const outcome = `term ${term.number}: ${describeOutcome(election)}`;
      const votes = election.votes.map(({ voter, candidate }) => `${voter} for ${candidate}`);
      return votes.length ? `${outcome}, votes ${votes.join(", ")}` : outcome;
    });
    return `${plural(begunTerms.length, "term")} so far. ${sentences.join(". ")}`;
  }

  /**
   * Return the event to which a click on a cell leads.
   * @param {number} row The heading's row is -1.
   * @param {number} column
   */
  _eventOfCell(row, column) {
    const term = this._visible[column];
    if (row < 0) return decisiveEvent(term);
    const { id } = this._members[row];
    const vote = term.votes.find(({ voter }) => voter === id);
    return term.victories.get(id) ?? vote?.seq ?? term.candidacies.get(id) ?? term.seq;
  }

  /**
   * @param {Election} election
   * @param {{isCurrent: boolean, isSuperseded: boolean}} context
   * @returns {Cell}
   */
  _heading(election, { isCurrent, isSuperseded }) {
    const { term, hasBegun, candidates, winners } = election;
    const hasFailed = isSuperseded && candidates.length > 0 && winners.length === 0;
    const outcome = hasFailed ? "no winner" : describeOutcome(election);
    const seq = winners.length ? decisiveEvent(term) : term.seq;
    return {
      text: `term ${term.number}\n${outcome}\n${formatSeconds(this._trace.time[seq])}`,
      title: `Go to term ${term.number}: ${outcome}`,
      kind: classes(
        winners.length > 1 && "lk-is-alarm",
        winners.length === 1 && "lk-is-won",
        isCurrent && "lk-is-here",
        !hasBegun && "lk-is-future",
      ),
      clickable: true,
    };
  }

  /**
   * @param {string} id
   * @param {Election} election
   * @returns {Cell}
   */
  _cell(id, { term, hasBegun, candidates, votes, winners }) {
    const ownVotes = votes.filter(({ voter }) => voter === id);
    const votesReceivedText = plural(
      votes.filter(({ candidate }) => candidate === id).length,
      "vote",
    );
    if (winners.includes(id)) {
      const hasRival = winners.length > 1;
      return {
        sign: hasRival ? "‼♛" : "♛",
        text: votesReceivedText,
        title: `${id} won term ${term.number} with ${votesReceivedText}`,
        kind: hasRival ? "lk-is-alarm" : "lk-is-winner",
        clickable: true,
      };
    }
    if (ownVotes.length > 1) {
      return {
        sign: "‼",
        text: `→ ${ownVotes.map(({ candidate }) => candidate).join(", ")}`,
        title: `${id} voted ${ownVotes.length} times in term ${term.number}`,
        kind: "lk-is-alarm",
        clickable: true,
      };
    }
    if (candidates.includes(id)) {
      return {
        sign: "▲",
        text: votesReceivedText,
        title: `${id} stood in term ${term.number}: ${votesReceivedText}, including its own`,
        kind: "lk-is-stood",
        clickable: true,
      };
    }
    if (ownVotes.length === 1) {
      const [{ candidate, seq }] = ownVotes;
      const time = formatSeconds(this._trace.time[seq]);
      return {
        text: `→ ${candidate}`,
        title: `${id} voted for ${candidate} in term ${term.number}, at ${time}`,
        kind: winners.includes(candidate) ? "lk-is-voted" : "lk-is-lost",
        clickable: true,
      };
    }
    return { text: "·", kind: classes("lk-is-none", !hasBegun && "lk-is-future") };
  }
}

/**
 * @param {SceneNode} node
 * @returns {Row}
 */
function nodeRow({ id, look, role, up, boot }) {
  let subtitle = "";
  if (up) subtitle = role ?? "";
  else if (boot) subtitle = "crashed";
  return { id, subtitle, kind: `lk-row-${look}` };
}
