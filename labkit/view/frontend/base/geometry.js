/* Points and directions in a picture. */

/** @import { Point } from "../types.d.ts" */

/**
 * Return the distance between two points, and the unit vector (ux, uy) from one to the other.
 * @param {Point} from
 * @param {Point} to
 */
export function direction(from, to) {
  const length = Math.hypot(to.x - from.x, to.y - from.y) || 1;
  return { length, ux: (to.x - from.x) / length, uy: (to.y - from.y) / length };
}

/**
 * Return the cross product of the vectors from `origin` to `a` and to `b`. Its sign says on which
 * side of the line through `origin` and `a` the point `b` lies.
 * @param {Point} origin
 * @param {Point} a
 * @param {Point} b
 */
export function cross(origin, a, b) {
  return (a.x - origin.x) * (b.y - origin.y) - (a.y - origin.y) * (b.x - origin.x);
}

/**
 * Format coordinates for an SVG path or transform.
 * @param {number} x
 * @param {number} y
 */
export function formatPoint(x, y) {
  return `${x.toFixed(1)} ${y.toFixed(1)}`;
}
