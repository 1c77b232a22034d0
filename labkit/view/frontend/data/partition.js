/* How the sides of a partition are told apart. */
import { hullPath } from "../base/geometry.js";
import { clamp } from "../base/numbers.js";

/** @import { Point } from "../types.d.ts" */

const SIDE_LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZ";
/** The angle between the directions in which a gap between two sides is looked for. */
const GAP_STEP_DEGREES = 10;

// Sizes in pixels.
/** Nodes whose centres are further apart than this have room for the wide margin. */
const SPACING_FOR_WIDE_MARGIN = 70;
/** The space between a node and the outline around it. */
const WIDE_MARGIN = 13;
const NARROW_MARGIN = 8;
const MIN_MARGIN = 2;
/** Small nodes stand close to the picture's edge, so the margin is at most this many radii. */
const MAX_MARGIN_IN_RADII = 0.55;
/** A letter would hide most of a smaller node. */
const MIN_RADIUS_FOR_LETTERS = 12;

/**
 * Plan the picture of a partition. Sides that stand apart get an outline each. If they are
 * intermingled, outlines would cross, so the nodes outside the largest side are circled.
 * @param {string[][]} groups The ids on each side. A node that bridges sides is in several.
 * @param {{centres: Map<string, Point>, radius: number, spacing: number}} picture
 * @returns {{outlines: string[], letters: Map<string, string>}} An SVG path for each side that is
 *   marked, and, if they are intermingled, the letters of each node's sides.
 */
export function planPartition(groups, { centres, radius, spacing }) {
  const sides = groups
    .map((group) => group.filter((id) => centres.has(id)))
    .filter((side) => side.length);
  const centresBySide = sides.map((side) => side.map((id) => centres.get(id)));
  const preferredMargin = spacing > SPACING_FOR_WIDE_MARGIN ? WIDE_MARGIN : NARROW_MARGIN;
  const margin = radius + Math.min(preferredMargin, MAX_MARGIN_IN_RADII * radius);
  // A node that an outline only grazes is still seen to be outside it.
  const clearance = margin + radius / 2;
  if (standApart(centresBySide, clearance)) {
    return { outlines: centresBySide.map((side) => hullPath(side, margin)), letters: new Map() };
  }

  const largest = new Set(largestSide(sides));
  const cutOffBySide = sides
    .map((side) => side.filter((id) => !largest.has(id)))
    .filter((side) => side.length);
  // The circles of neighbours do not cross, if there is room for that.
  const circleRadius = clamp(spacing / 2, radius + MIN_MARGIN, margin);
  /** @param {string} id */
  const circle = (id) => hullPath([centres.get(id)], circleRadius);
  const hasLetters = radius >= MIN_RADIUS_FOR_LETTERS && sides.length <= SIDE_LETTERS.length;
  return {
    outlines: cutOffBySide.map((side) => side.map(circle).join("")),
    letters: hasLetters ? lettersByNode(sides) : new Map(),
  };
}

/**
 * Return the side with the most nodes, or the first of several. The others count as cut off.
 * @param {string[][]} sides
 */
export function largestSide(sides) {
  const sizes = sides.map((side) => side.length);
  return sides[sizes.indexOf(Math.max(...sizes))];
}

/**
 * Return whether a partition lies between two nodes. A node in no group reaches every side.
 * @param {string[][]} groups
 * @param {string} a
 * @param {string} b
 */
export function areSeparated(groups, a, b) {
  const sidesOfA = groups.filter((group) => group.includes(a));
  const sidesOfB = groups.filter((group) => group.includes(b));
  if (!sidesOfA.length || !sidesOfB.length) return false;
  return !sidesOfA.some((side) => sidesOfB.includes(side));
}

/** @param {string[][]} sides */
function lettersByNode(sides) {
  /** @type {Map<string, string>} */
  const letters = new Map();
  for (const [index, side] of sides.entries()) {
    for (const id of side) letters.set(id, (letters.get(id) ?? "") + SIDE_LETTERS[index]);
  }
  return letters;
}

/**
 * Return whether a straight strip separates every pair of sides, ignoring shared nodes.
 * @param {Point[][]} sides
 * @param {number} clearance The strip's least width.
 */
function standApart(sides, clearance) {
  for (const side of sides) {
    const members = new Set(side);
    for (const otherSide of sides) {
      const outsiders = otherSide.filter((centre) => !members.has(centre));
      if (outsiders.length && gap(side, outsiders) < clearance) return false;
    }
  }
  return true;
}

/**
 * Return the width of the widest straight strip between two sets of points, approximately. It is
 * negative if no line separates them.
 * @param {Point[]} first
 * @param {Point[]} second
 */
function gap(first, second) {
  const gaps = [];
  for (let degrees = 0; degrees < 360; degrees += GAP_STEP_DEGREES) {
    const angle = degrees * Math.PI / 180;
    /** @param {Point} point */
    const project = ({ x, y }) => x * Math.cos(angle) + y * Math.sin(angle);
    const endOfFirst = Math.max(...first.map(project));
    const startOfSecond = Math.min(...second.map(project));
    gaps.push(startOfSecond - endOfFirst);
  }
  return Math.max(...gaps);
}
