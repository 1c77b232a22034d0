/* Rectangles, for deciding what covers what. */

/** @import { Box, Point } from "../types.d.ts" */

/**
 * @param {Point} centre
 * @param {number} width
 * @param {number} height
 * @returns {Box}
 */
export function boxAround({ x, y }, width, height) {
  return { left: x - width / 2, right: x + width / 2, top: y - height / 2, bottom: y + height / 2 };
}

/**
 * @param {Box} box
 * @param {Point} offset
 * @returns {Box}
 */
function moved({ left, right, top, bottom }, { x, y }) {
  return { left: left + x, right: right + x, top: top + y, bottom: bottom + y };
}

/**
 * Move a box as little as possible so that it lies within another.
 * @param {Box} box
 * @param {Box} bounds
 */
export function movedInto(box, bounds) {
  const x = Math.max(bounds.left - box.left, Math.min(0, bounds.right - box.right));
  const y = Math.max(bounds.top - box.top, Math.min(0, bounds.bottom - box.bottom));
  return moved(box, { x, y });
}

/**
 * Return the smallest box that contains the given ones.
 * @param {Box[]} boxes
 * @returns {Box}
 */
export function union(boxes) {
  return {
    left: Math.min(...boxes.map(({ left }) => left)),
    right: Math.max(...boxes.map(({ right }) => right)),
    top: Math.min(...boxes.map(({ top }) => top)),
    bottom: Math.max(...boxes.map(({ bottom }) => bottom)),
  };
}

/**
 * Return how far one box would have to move to be clear of another, or 0 if it is.
 * @param {Box} a
 * @param {Box} b
 * @param {number} [clearance] The distance that must remain between them.
 */
export function overlap(a, b, clearance = 0) {
  const depth = Math.min(a.right - b.left, b.right - a.left, a.bottom - b.top, b.bottom - a.top);
  return Math.max(0, depth + clearance);
}

/**
 * Return how far a point is from a box.
 * @param {Point} point
 * @param {Box} box
 */
export function distanceToBox({ x, y }, { left, right, top, bottom }) {
  return Math.hypot(Math.max(0, left - x, x - right), Math.max(0, top - y, y - bottom));
}
