/*
 * The history of a place in a node's state: the steps that wrote it, and those that read it and
 * left it alone. A place has a name as in `Change` and `Read` (tracing/recording.py): "self.log",
 * "self.log[3].term", "'n2' in self.votes" or "len(self.log)".
 */

/** @import { Step } from "./record.js" */

/** After these faults, a node has other values than its code left. */
const STATE_FAULTS = ["crash", "damage"];

/**
 * Return a place's name as a path from `self`. A set's element is written as a key, and a size
 * stands for its container.
 * @param {string | null} name
 */
function pathOf(name) {
  return (name ?? "")
    .replace(/^len\((.+)\)$/s, "$1")
    .replace(/^(?!self\.)(.+) in (self\..+)$/s, "$2[$1]");
}

/**
 * Return whether a place is a part of another, or the same.
 * @param {string} place
 * @param {string} outerPlace
 */
export function liesWithin(place, outerPlace) {
  const path = pathOf(place);
  const outerPath = pathOf(outerPlace);
  return path.startsWith(outerPath) && [undefined, ".", "["].includes(path[outerPath.length]);
}

/**
 * @param {string} place
 * @param {string} otherPlace
 */
export function overlaps(place, otherPlace) {
  return liesWithin(place, otherPlace) || liesWithin(otherPlace, place);
}

/**
 * Return the attribute that holds a place, such as "log", "store.data" or "disk".
 * @param {string} place
 */
export function attributeOf(place) {
  return pathOf(place).replace(/^self\./, "").split("[")[0];
}

/**
 * Return the changes and reads of a step that concern a place, a part of it, or what holds it.
 * @param {Step} step
 * @param {string} place
 */
export function usesOf(step, place) {
  /** @param {{name: string}} use */
  const concernsPlace = ({ name }) => overlaps(name, place);
  return { changes: step.changes.filter(concernsPlace), reads: step.reads.filter(concernsPlace) };
}

/**
 * Return the history of a place. Between two writes, the readers that ran the same lines are alike.
 * @param {Step[]} steps The steps of one node, in order.
 * @param {string} place
 * @returns {Step[][]} Groups, in the order of their first steps. A write, a crash and a boot each
 *   stand alone.
 */
export function historyOf(steps, place) {
  /** @type {Step[][]} */
  const groups = [];
  /** @type {Map<string, Step[]>} */
  const readersByLines = new Map();
  for (const step of steps) {
    const { changes, reads } = usesOf(step, place);
    if (changes.length || step.kind === "boot" || STATE_FAULTS.includes(step.fault)) {
      groups.push([step]);
      readersByLines.clear();
    } else if (reads.length) {
      const lines = step.lines.join(" ");
      if (!readersByLines.has(lines)) {
        readersByLines.set(lines, []);
        groups.push(readersByLines.get(lines));
      }
      readersByLines.get(lines).push(step);
    }
  }
  return groups;
}
