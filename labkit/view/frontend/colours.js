/*
 * Chooses the text and colour that show a node's state. The data comes from
 * labkit/view/director/colours.py.
 */
import { upperBound } from "./numbers.js";

/** @import { Film } from "./film.js" */
/** @import { SceneNode } from "./types.d.ts" */

/** The colours without a meaning, which only tell values apart. */
const TINTS = ["tint1", "tint2", "tint3", "tint4"];

/**
 * @typedef {object} Appearance
 * @property {string} [text] Replaces the node's usual status text.
 * @property {string | null} [colour] Replaces its usual colour.
 */

/**
 * Return the appearance of a node or client. The animation's `watch` function decides it if there
 * is one. Otherwise the colour follows the node's main attribute.
 * @param {Film} film
 * @param {string} id
 * @param {number} count How many events have happened.
 * @param {SceneNode} [node] Absent for a client.
 * @returns {Appearance}
 */
export function appearanceOf({ watched, carries }, id, count, node) {
  if (watched) {
    const changes = watched[id] ?? [];
    const latestIndex = upperBound(changes, count - 1, ([seq]) => seq) - 1;
    if (latestIndex < 0) return {};
    const [, text, colour] = changes[latestIndex];
    return { text, colour };
  }

  const carry = carries[id];
  if (!carry?.values || node?.look !== "member") return {};
  return { colour: colourOf(node.attributes[String(carry.of)], carry.values) };
}

/**
 * Return the colour for a value of the main attribute. False and the initial value have none.
 * @param {unknown} value
 * @param {unknown[]} knownValues The attribute's values, starting with the initial one.
 */
function colourOf(value, knownValues) {
  if (typeof value === "boolean") return value ? TINTS[0] : null;
  if (value === undefined || JSON.stringify(value) === JSON.stringify(knownValues[0])) return null;
  if (typeof value === "string" && knownValues.includes(value)) {
    return TINTS[knownValues.indexOf(value) - 1];
  }
  return TINTS[0];
}
