/* The calls of a step as a tree, and the line in them that the reader most likely wants to see. */
import { repr } from "../../base/words.js";
import { liesWithin, overlaps } from "./history.js";
import { functionAround, isLoop, statementsOf } from "./python.js";

/** @import { Statement } from "./python.js" */
/** @import { Fact, Step, StepRecord } from "./record.js" */

/** A deeper call is shown by itself, since each level takes some of the panel's width. */
const MAX_DEPTH = 24;
/** A longer old value is not repeated in a write, since it stands beside this line or an earlier one. */
const MAX_REPEATED_LENGTH = 20;
const SENDING_CALL = /\.(send|broadcast|call|answer)\(/;

/** @typedef {Step["invocations"][number]} Invocation */
/** @typedef {StepRecord["sources"][number]} Source */

/**
 * What the panel finds out about a write.
 * @typedef {object} WriteDetails
 * @property {string} [before] The old value, if it is known.
 * @property {Step["changes"]} [changes] The step's changes of which it is the last write.
 * @property {Step["changes"]} [soleChanges] The `changes` within it that have no other write.
 */

/** @typedef {Step["state"][number] & WriteDetails} LineValue A value beside a line. */

/**
 * One execution of a statement.
 * @typedef {object} Visit
 * @property {Call} call The call that it is a part of.
 * @property {Statement} statement
 * @property {LineValue[]} values
 * @property {boolean | null} outcome
 * @property {string | null} raised The class of the exception that ended it.
 * @property {Call[]} helpers The calls that it made.
 */

/**
 * @typedef {object} Call
 * @property {Invocation} invocation
 * @property {Source} source
 * @property {Statement[]} statements
 * @property {Visit[]} visits
 * @property {Visit | null} origin The visit that made the call.
 */

/**
 * Return the outermost calls of a step. Without values, each function that ran is one of them.
 * @param {Step} step
 * @param {Source[]} sources
 */
export function callsOf(step, sources) {
  const invocations = step.invocations.length ? step.invocations : functionsOf(step, sources);
  /** @type {Call[]} */
  const outermostCalls = [];
  /** @type {(Visit | null)[][]} For each invocation so far, with the document's indices. */
  const visitLists = [];

  for (const invocation of invocations) {
    const source = sources[invocation.source];
    const { first_line: first, last_line: last } = invocation;
    const lines = Number.isInteger(first) && first > 0 && source?.lines.slice(first - 1, last);
    if (!lines?.length) {
      visitLists.push([]);
      continue;
    }

    // Only an earlier invocation can be the caller, so there are no cycles.
    let origin = visitLists[invocation.caller]?.[invocation.call_visit] ?? null;
    if (pathTo(origin).length > MAX_DEPTH) origin = null;
    const statements = statementsOf(lines.map((line) => line ?? ""), first);
    /** @type {Call} */
    const call = { invocation, source, statements, visits: [], origin };
    visitLists.push(invocation.visits.map((visit) => visitOf(call, visit)));
    call.visits = visitLists.at(-1).filter(Boolean);
    (origin?.helpers ?? outermostCalls).push(call);
  }
  const visits = visitsIn(outermostCalls);
  addOldValues(visits);
  for (const change of step.changes) addChange(visits, change, step);
  return outermostCalls;
}

/**
 * @param {Call} call
 * @param {Invocation["visits"][number]} visit
 * @returns {Visit | null}
 */
function visitOf(call, { line, values, outcome, raised }) {
  const statement = call.statements.find((statement) => hasLine(statement, line));
  if (!statement) return null;
  const copies = values.map((value) => ({ ...value }));
  return { call, statement, values: copies, outcome, raised, helpers: [] };
}

/**
 * Group the lines of a step that has no values by the functions that they are in.
 * @param {Step} step
 * @param {Source[]} sources
 */
function functionsOf(step, sources) {
  /** @type {Map<number, Statement[]>} */
  const parsedSources = new Map();
  /** @type {Map<string, Invocation>} */
  const invocations = new Map();
  for (const [source, line] of step.lines) {
    if (!sources[source]?.lines[line - 1]) continue;
    if (!parsedSources.has(source)) {
      parsedSources.set(source, statementsOf(sources[source].lines.map((text) => text ?? ""), 1));
    }
    const { name, first, last } = functionAround(parsedSources.get(source), line);
    const key = `${source} ${first}`;
    if (!invocations.has(key)) {
      const invocation = { name, source, first_line: first, last_line: last };
      invocations.set(
        key,
        /** @type {Invocation} */ ({ ...invocation, arguments: [], visits: [] }),
      );
    }
    invocations.get(key).visits.push({ line, values: [], outcome: null, raised: null });
  }
  return [...invocations.values()];
}

/**
 * Tell each write the value that the same expression was last seen to have.
 * @param {Visit[]} visits
 */
function addOldValues(visits) {
  const hasGaps = visits.some(({ call }) => call.invocation.omitted_visits > 0);
  /** @type {LineValue[]} Parts of the node's state that nothing has written since. */
  let known = [];
  for (const { values } of visits) {
    const reads = values.filter(isRead);
    const writes = values.filter(isWrite);
    for (const write of writes) {
      const old = [...known, ...reads].findLast(({ name, place }) =>
        name === write.name && place === write.place
      );
      if (old?.text?.length <= MAX_REPEATED_LENGTH) write.before = old.text;
    }
    if (hasGaps) continue;
    const stillValid = [...known, ...reads].filter(({ place }) =>
      !writes.some((write) => isAt(write, place))
    );
    known = [...stillValid, ...writes].filter(({ place }) => place);
  }
}

/**
 * Tell the write that made a change.
 * @param {Visit[]} visits
 * @param {Step["changes"][number]} change
 * @param {Step} step
 */
function addChange(visits, change, step) {
  if (change.is_rot || !change.name) return;
  /** @param {Visit} visit */
  const writesOf = ({ values }) =>
    values.filter((value) => isStateWrite(value) && overlaps(value.place, change.name));
  const writers = visits.filter((visit) => writesOf(visit).length);
  // A line that passes a container to a helper also reports what the helper did to it.
  const callers = new Set(writers.flatMap((visit) => pathTo(visit.call.origin)));
  const writes = writers.flatMap((visit) =>
    writesOf(visit).filter(({ place }) => !callers.has(visit) || place === change.name)
  );
  const write = writes.at(-1);
  if (!write) return;

  (write.changes ??= []).push(change);
  // A line may change a large container without changing its text, and then it reports no write.
  const mayHaveOtherWrite = write.place !== change.name &&
    visits.some((visit) =>
      !callers.has(visit) && !visit.values.includes(write) &&
      visit.values.some((value) => isAbbreviated(value) && isAt(value, change.name))
    );
  if (writes.length > 1 || mayHaveOtherWrite || !liesWithin(change.name, write.place)) return;
  (write.soleChanges ??= []).push(change);
  if (write.place === change.name && !wasLostInCrash(change, step)) write.before ??= change.before;
}

/**
 * Return whether the old value of a change is from before a crash, and no longer in memory.
 * @param {Step["changes"][number]} change
 * @param {Step} step
 */
export function wasLostInCrash({ attribute, before }, { kind }) {
  return kind === "boot" && attribute !== "disk" && before !== null;
}

/**
 * Return the visits of some calls and of their helpers, in the order in which they ended.
 * @param {Call[]} calls
 * @returns {Visit[]}
 */
export function visitsIn(calls) {
  return calls.flatMap(({ visits }) =>
    visits.flatMap((visit) => [...visitsIn(visit.helpers), visit])
  );
}

/**
 * Return the writes in some calls and their helpers that made one of the step's changes.
 * @param {Call[]} calls
 */
export function changingWrites(calls) {
  return visitsIn(calls).flatMap(({ values }) => values.filter(({ changes }) => changes));
}

/**
 * Return a visit and those that led to it, from the inside out.
 * @param {Visit | null | undefined} visit
 */
export function pathTo(visit) {
  const path = [];
  for (let current = visit; current; current = current.call.origin) path.push(current);
  return path;
}

/**
 * Return the visit that raised the step's error, if it has one.
 * @param {Visit[]} visits
 * @param {Step} step
 */
export function raisingVisit(visits, step) {
  if (!step.error) return undefined;
  const [source, line] = step.lines.at(-1) ?? [];
  return visits.findLast(({ call, statement }) =>
    call.invocation.source === source && hasLine(statement, line)
  );
}

/**
 * Choose the visit at which a step opens.
 * @param {Call[]} calls
 * @param {Step} step
 * @param {string | null} focusedPlace The value by whose link or history the reader came.
 * @param {Fact[]} facts The evidence in this step.
 * @param {Step[]} listedSteps
 * @returns {Visit | undefined}
 */
export function openingVisit(calls, step, focusedPlace, facts, listedSteps) {
  const visits = visitsIn(calls);
  const ownVisits = visits.filter(({ call }) => !call.source.is_given);
  const citedPlaces = facts.flatMap((fact) => placesOf(fact, step));
  const resumedRound = restOfResumedRound(ownVisits);
  const focusedVisit = focusedPlace
    ? visitWriting(visits, focusedPlace) ?? visitReading(visits, focusedPlace)
    : undefined;
  return focusedVisit ??
    citedPlaces.map((place) => visitWriting(visits, place)).find(Boolean) ??
    raisingVisit(visits, step) ??
    // If a cited value stayed as it was, the line that looked at it decided so.
    citedPlaces.map((place) => visitReading(ownVisits, place)).find(Boolean) ??
    visitSendingTo(listedSteps, ownVisits, step) ??
    sendingVisit(resumedRound, step) ??
    resumedRound.find(hasChanges) ??
    resumedRound.findLast(({ outcome }) => outcome !== null) ??
    sendingVisit(ownVisits, step) ??
    ownVisits.find(hasChanges) ??
    firstVisit(calls.find(({ source }) => !source.is_given) ?? calls[0]);
}

/**
 * If a coroutine resumes in a loop and goes on to the next round, return the visits before that.
 * They are its reaction to what woke it up, whereas the next round only begins to wait again.
 * @param {Visit[]} visits
 */
function restOfResumedRound(visits) {
  const nextRound = visits.findIndex(({ call, statement }) =>
    call.invocation.resumed_from && isLoop(statement) &&
    statement.first < call.visits[0].statement.first
  );
  return visits.slice(0, Math.max(nextRound, 0));
}

/** @param {Visit} visit */
export function hasChanges({ values }) {
  return values.some(({ changes }) => changes);
}

/**
 * Return the names of the value that a fact cites: that of the item first, if it has a key.
 * @param {Fact} fact
 * @param {Step} step
 */
export function placesOf({ node, attribute, key }, step) {
  if (!attribute || (node && node !== step.node)) return [];
  const place = `self.${attribute}`;
  return key === null ? [place] : [`${place}[${repr(key)}]`, place];
}

/**
 * Return the first visit that read a value.
 * @param {Visit[]} visits
 * @param {string} place
 */
function visitReading(visits, place) {
  return visits.find(({ values }) => values.some((value) => isAt(value, place)));
}

/**
 * Return the last visit that changed a value, or else the last that wrote it.
 * @param {Visit[]} visits
 * @param {string} place
 */
function visitWriting(visits, place) {
  /** @param {LineValue} value */
  const writesPlace = (value) => isWrite(value) && !value.is_alias && isAt(value, place);
  /** @param {LineValue} value */
  const changesPlace = ({ changes }) => changes?.some(({ name }) => overlaps(name, place));
  return visits.findLast(({ values }) => values.some(changesPlace)) ??
    visits.findLast(({ values }) => values.some(writesPlace));
}

/**
 * Return whether a value is at a place, inside it or around it. A local's place is its name.
 * @param {LineValue} value
 * @param {string} place
 */
export function isAt(value, place) {
  const name = value.place || value.name;
  return Boolean(name) && overlaps(name, place);
}

/**
 * Guess the first sending visit whose message a listed step receives. The nth visit is
 * taken to have sent the nth message, which is not so after a broadcast.
 * @param {Step[]} listedSteps
 * @param {Visit[]} visits
 * @param {Step} step
 */
function visitSendingTo(listedSteps, visits, { sent }) {
  const senders = visits.filter(hasSendingCall);
  const index = sent.findIndex(({ received }) =>
    listedSteps.some((step) => step.number === received)
  );
  const followsBroadcast = senders.slice(0, index).some(({ statement }) =>
    statement.text.includes(".broadcast(")
  );
  return senders.length < 2 || followsBroadcast ? undefined : senders[index];
}

/** @param {Visit} visit */
function hasSendingCall(visit) {
  return !isResumption(visit) && SENDING_CALL.test(visit.statement.text);
}

/**
 * The record does not say which line sent a message. This guess only decides where a step opens.
 * @param {Visit[]} visits
 * @param {Step} step
 */
function sendingVisit(visits, { sent }) {
  if (!sent.length) return undefined;
  /** @param {LineValue} value */
  const isReply = ({ use, text }) => {
    const className = use === "return" && text?.match(/^\w+\(/)?.[0];
    return className && sent.some((message) => message.text?.includes(className));
  };
  return visits.find(({ values }) => values.some(isReply)) ??
    visits.find(hasSendingCall);
}

/**
 * Return whether a visit goes on with a statement that began in an earlier step.
 * @param {Visit} visit
 */
export function isResumption(visit) {
  return Boolean(visit.call.invocation.resumed_from) && visit === visit.call.visits[0];
}

/**
 * Return where a call begins. A coroutine resumes in the innermost of those that it awaits.
 * @param {Call | undefined} call
 * @returns {Visit | undefined}
 */
function firstVisit(call) {
  const visit = call?.visits[0];
  const resumedHelper = visit?.helpers.find(({ invocation, source }) =>
    invocation.resumed_from && !source.is_given
  );
  return (resumedHelper && firstVisit(resumedHelper)) ?? visit;
}

/**
 * @param {Statement} statement
 * @param {number} line
 */
export function hasLine({ first, last }, line) {
  return first <= line && line <= last;
}

/**
 * Return whether a write only sums up what a helper of its line did to an object.
 * @param {LineValue} value
 * @param {Visit[]} visits The visits of the write's line.
 */
export function isWrittenByHelper({ place, changes }, visits) {
  if (!place || changes) return false;
  const writes = changingWrites(visits.flatMap(({ helpers }) => helpers));
  return writes.some((write) => liesWithin(write.place, place));
}

/** @param {LineValue} value */
export function isWrite({ use }) {
  return use === "write";
}

/** @param {LineValue} value */
function isStateWrite(value) {
  return isWrite(value) && Boolean(value.place) && !value.is_alias;
}

/** @param {Partial<LineValue>} value */
export function isRead({ use }) {
  return use !== "write" && use !== "return";
}

/** @param {Partial<LineValue>} value */
export function isAbbreviated({ text, full_text: fullText }) {
  return Boolean(fullText || text?.includes("…"));
}
