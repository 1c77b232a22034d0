/* The units that the arrow keys step by, such as events or messages, and their menu. */
import { html, setChildren } from "../base/dom.js";

/** @import { Trace } from "../data/trace.js" */
/** @import { Direction, Unit } from "../types.d.ts" */

/** @type {Record<string, string>} The units that every run has, by kind. */
const BASIC_UNIT_NAMES = {
  event: "events",
  message: "messages",
  violation: "violations",
  bookmark: "bookmarks",
};

/**
 * Encode a unit as the value of an <option>. Equal units give equal strings.
 * @param {Unit} unit
 */
function encodeUnit({ kind, type, from, to, name, node }) {
  return JSON.stringify([kind, type, from, to, name, node]);
}

/**
 * @param {string} encodedUnit
 * @returns {Unit}
 */
function decodeUnit(encodedUnit) {
  const [kind, type, from, to, name, node] = JSON.parse(encodedUnit);
  return { kind, type, from, to, name, node };
}

/** @param {Unit} unit */
export function describeUnit({ kind, type, from, to, name, node }) {
  if (kind === "message" && type) return type;
  if (kind === "message" && from) return `messages ${from} → ${to}`;
  if (kind === "change") return node ? `${name} of ${node}` : name;
  return BASIC_UNIT_NAMES[kind];
}

/**
 * Return whether stepping by a unit stops at an event.
 * @param {Trace} trace
 * @param {Unit} unit Of the kind "change" or "message".
 * @param {number} seq
 */
function stopsAt(trace, unit, seq) {
  const kind = trace.kind[seq];
  if (unit.kind === "change") {
    if (unit.node && trace.node[seq] !== unit.node) return false;
    return kind === "state" && unit.name in trace.data[seq];
  }

  const isDeparture = kind === "send" || kind === "duplicate";
  const isArrival = kind === "deliver" || kind === "drop";
  if (!isDeparture && !isArrival) return false;
  if (unit.type && trace.name(seq) !== unit.type) return false;
  if (!unit.from) return true;
  const sender = isDeparture ? trace.node[seq] : trace.peer[seq];
  const receiver = isDeparture ? trace.peer[seq] : trace.node[seq];
  return sender === unit.from && receiver === unit.to;
}

/**
 * Find the nearest event of a unit after the cursor, or before the cursor's step.
 * @param {Trace} trace
 * @param {Unit} unit Of the kind "change" or "message".
 * @param {number} count The cursor's event count.
 * @param {Direction} direction
 * @returns {number} The event's seq, or -1 if there is none.
 */
export function findStop(trace, unit, count, direction) {
  const firstSeq = direction > 0 ? count : trace.stepAt(count)[0] - 1;
  for (let seq = firstSeq; seq >= 0 && seq < trace.length; seq += direction) {
    if (stopsAt(trace, unit, seq)) return seq;
  }
  return -1;
}

export class UnitMenu {
  /**
   * @param {Trace} trace
   * @param {(unit: Unit) => void} onchoose
   */
  constructor(trace, onchoose) {
    this.trace = trace;
    /** @type {HTMLSelectElement} */
    this.element = html("select", {
      class: "lk-button lk-unit",
      title: "Step size of the arrow keys",
      "aria-label": "Step by",
      onchange: () => onchoose(decodeUnit(this.element.value)),
    });
    this.drawnKey = "";
  }

  /** @param {Unit} currentUnit */
  draw(currentUnit) {
    const types = [...this.trace.types.keys()];
    const { attributes } = this.trace;
    const currentValue = encodeUnit(currentUnit);
    const key = `${types} ${attributes} ${currentValue}`;
    if (key === this.drawnKey) return;
    this.drawnKey = key;

    const basicUnits = Object.keys(BASIC_UNIT_NAMES).map((kind) => ({ kind }));
    const messageUnits = types.map((type) => ({ kind: "message", type }));
    const changeUnits = attributes.map((name) => ({ kind: "change", name }));
    // The inspector can choose units that are not listed, such as the messages of one link.
    const isListed = [...basicUnits, ...messageUnits, ...changeUnits].map(encodeUnit).includes(
      currentValue,
    );
    setChildren(
      this.element,
      optionGroup("Step by", isListed ? basicUnits : [currentUnit, ...basicUnits], currentValue),
      optionGroup("Messages of type", messageUnits, currentValue),
      optionGroup("Changes of", changeUnits, currentValue),
    );
    this.element.value = currentValue;
  }
}

/**
 * @param {string} label
 * @param {Unit[]} units
 * @param {string} selectedValue
 */
function optionGroup(label, units, selectedValue) {
  if (!units.length) return null;
  const options = units.map((unit) => {
    const value = encodeUnit(unit);
    return html("option", { value, selected: value === selectedValue }, describeUnit(unit));
  });
  return html("optgroup", { label }, options);
}
