/* What the debugger's list can show. Each function selects steps, and says what it may have missed. */
import { html, jumpLink, withCodeSpans } from "../../base/dom.js";
import { plural } from "../../base/words.js";
import { attributeOf, historyOf, usesOf } from "./history.js";
import { OUTLINE } from "./kernel.js";
import { runsCode } from "./record.js";

/** @import { Child, Question } from "../../types.d.ts" */
/** @import { Step, StepRecord } from "./record.js" */

/**
 * @typedef {object} Result
 * @property {Step[]} steps In order.
 * @property {(step: Step) => Child} noteOf What stands below a step's text.
 * @property {Child} [heading]
 * @property {string} [gap] Says what was not recorded, if that could add steps.
 * @property {boolean} [isGapFinal] Whether a kernel could not fill it either.
 * @property {Question[]} [questions] What the kernel must answer to close the gap.
 * @property {(step: Step) => string | undefined} [placeOf] The value at which a step opens.
 * @property {(step: Step) => boolean} [isMinor] Whether a step's row is subdued.
 * @property {Map<number, Step[]>} [folded] The further steps that a row stands for, by its number.
 */

/** @typedef {{node: string, text: string}} Filter An empty field lets every step pass. */

/** A row of a history shows at most this many values, since a boot may write hundreds. */
const MAX_SHOWN_USES = 3;

/**
 * @param {StepRecord} record
 * @param {Filter} filter
 * @returns {Result}
 */
export function allSteps(record, filter) {
  return {
    ...filtered(record, record.steps, filter),
    noteOf: (step) => evidenceNote(record, step),
  };
}

/**
 * @param {StepRecord} record
 * @param {Filter} filter
 * @returns {Result}
 */
export function prints(record, filter) {
  return {
    ...filtered(record, record.steps.filter(({ printed }) => printed), filter),
    noteOf: ({ printed }) => html("samp", {}, printed.trimEnd()),
  };
}

/**
 * Answer "Why now?".
 * @param {StepRecord} record
 * @param {number} number
 * @returns {Result}
 */
export function dependences(record, number) {
  const effects = new Set([record.byNumber.get(number)]);
  // The violation depends on all of its evidence, and not only on what its last step read.
  if (number === record.violatingStep?.number) {
    for (const step of record.diagramSteps) {
      if (record.factsOf(step).length) effects.add(step);
    }
  }
  const reasons = record.dependencesOf([...effects]);
  const steps = record.steps.filter((step) => reasons.has(step.number));

  const neededNumbers = steps.flatMap(({ cause, needs }) => [cause, ...needs]).filter(Boolean);
  const lacksSteps = neededNumbers.some((needed) => !record.byNumber.has(needed));
  const untraced = steps.filter(isUntraced).map((step) => step.number);
  const gaps = [
    lacksSteps && "It also depends on steps that were not saved.",
    untraced.length > 0 && `What was read in step ${untraced.join(", ")} is not recorded.`,
  ];
  return {
    steps,
    heading: html("b", {}, `What step ${number} depends on`),
    gap: gaps.filter(Boolean).join(" "),
    questions: lacksSteps ? [OUTLINE] : [],
    noteOf: (step) => evidenceNote(record, step) ?? withCodeSpans(reasons.get(step.number)),
  };
}

/**
 * @param {StepRecord} record
 * @param {object} subject
 * @param {string} subject.node
 * @param {string} subject.place
 * @param {Set<number>} subject.unfolded The steps whose groups are listed in full.
 * @param {number} subject.origin The step at which the reader asked, which has a row of its own.
 * @param {(place: string) => void} showHistory Shows the history of another place of the node.
 * @returns {Result}
 */
export function history(record, { node, place, unfolded, origin }, showHistory) {
  const nodeSteps = record.steps.filter((step) => step.node === node);
  const steps = [];
  const folded = new Map();
  for (const [first, ...alike] of historyOf(nodeSteps, place)) {
    /** @param {Step} step */
    const isShown = (step) => unfolded.has(first.number) || step.number === origin;
    steps.push(first, ...alike.filter(isShown));
    folded.set(first.number, alike.filter((step) => !isShown(step)));
  }

  const attribute = attributeOf(place);
  /** @type {Question} */
  const question = { type: "history", node, attribute };
  const areUsesKnown = record.kernel.hasAnswered(question) ||
    (record.isWhole && !nodeSteps.some(isUntraced));
  const tracedCount = nodeSteps.filter((step) => step.is_traced).length;
  const gap = `Reads and writes are recorded for only ${plural(tracedCount, "step")} of ${node}. ` +
    "Others may have used it too.";
  const cutGap = nodeSteps.some((step) => step.is_cut)
    ? `Some steps of ${node} are too long to record in full, and may have read it too.`
    : "";

  const whole = `self.${attribute}`;
  const wholeLink = jumpLink(`all of ${whole}`, "Show its history", () => showHistory(whole));
  return {
    steps: steps.sort((a, b) => a.number - b.number),
    folded,
    heading: [
      html("b", {}, "History of ", html("code", {}, place), ` on ${node}`),
      place !== whole && [" ", wholeLink],
    ],
    gap: areUsesKnown ? cutGap : gap,
    isGapFinal: areUsesKnown,
    questions: areUsesKnown ? [] : [question],
    noteOf: (step) => usesNote(step, place),
    placeOf: (step) => {
      const { changes, reads } = usesOf(step, place);
      return (changes[0] ?? reads[0])?.name;
    },
    isMinor: (step) =>
      runsCode(step) && step.kind !== "boot" && !usesOf(step, place).changes.length,
  };
}

/**
 * @param {StepRecord} record
 * @param {Step[]} candidates
 * @param {Filter} filter
 */
function filtered(record, candidates, { node, text }) {
  const nodeSteps = candidates.filter((step) => !node || step.node === node);
  const steps = nodeSteps.filter((step) => !text || record.matches(step, text));
  const untracedCount = text ? nodeSteps.filter(isUntraced).length : 0;
  const searchGap = untracedCount > 0 &&
    `In ${plural(untracedCount, "step")}, only messages and prints could be searched.`;
  const savedGap = !record.isWhole &&
    `Only ${record.steps.length} of the run's ${record.total} steps are here.`;
  return {
    steps,
    heading: text && `${plural(steps.length, "step")} found`,
    gap: [savedGap, searchGap].filter(Boolean).join(" "),
    questions: record.isWhole ? [] : [OUTLINE],
  };
}

/** @param {Step} step */
function isUntraced(step) {
  return runsCode(step) && !step.is_traced;
}

/**
 * @param {StepRecord} record
 * @param {Step} step
 */
function evidenceNote(record, step) {
  const facts = record.factsOf(step).map(({ text }) => text);
  return facts.length ? [html("em", {}, "Evidence "), withCodeSpans(facts.join("; "))] : null;
}

/**
 * Say what a step wrote to a place, or else what it read there.
 * @param {Step} step
 * @param {string} place
 */
function usesNote(step, place) {
  const { changes, reads } = usesOf(step, place);
  const changeLines = changes.map(({ name, before, after }) =>
    html(
      "code",
      {},
      name !== place && `${name}: `,
      `${before ?? "(not set)"} → `,
      html("mark", {}, after ?? "(deleted)"),
    )
  );
  const readLines = reads.map(({ name, value, is_uncertain }) => [
    is_uncertain ? "may read " : "reads ",
    html("code", {}, name !== place && `${name} = `, value),
  ]);
  const lines = changes.length ? changeLines : readLines;
  if (!lines.length) return null;
  return [
    lines.slice(0, MAX_SHOWN_USES).map((line) => html("span", {}, line)),
    lines.length > MAX_SHOWN_USES && `and ${lines.length - MAX_SHOWN_USES} more`,
  ];
}
