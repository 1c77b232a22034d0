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
export function moved({ left, right, top, bottom }, { x, y }) {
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
 * Return about how deeply the ellipses within two boxes overlap, or 0 if they do not.
 * @param {Box} a
 * @param {Box} b
 */
export function ellipseOverlap(a, b) {
  const widths = a.right - a.left + b.right - b.left;
  const heights = a.bottom - a.top + b.bottom - b.top;
  const dx = (a.left + a.right - b.left - b.right) / widths;
  const dy = (a.top + a.bottom - b.top - b.bottom) / heights;
  return (Math.max(0, 1 - Math.hypot(dx, dy)) * heights) / 2;
}

/**
 * Return by how much a box sticks out of another.
 * @param {Box} box
 * @param {Box} bounds
 */
export function excess(box, bounds) {
  const horizontal = Math.max(0, bounds.left - box.left, box.right - bounds.right);
  return horizontal + Math.max(0, bounds.top - box.top, box.bottom - bounds.bottom);
}

/**
 * Return how far a point is from a box.
 * @param {Point} point
 * @param {Box} box
 */
export function distanceToBox({ x, y }, { left, right, top, bottom }) {
  return Math.hypot(Math.max(0, left - x, x - right), Math.max(0, top - y, y - bottom));
}

/**
 * Return whether the line between two points passes through a box.
 * @param {Point} from
 * @param {Point} to
 * @param {Box} box
 */
export function crosses(from, to, box) {
  const isBesideBox = Math.max(from.x, to.x) < box.left || Math.min(from.x, to.x) > box.right ||
    Math.max(from.y, to.y) < box.top || Math.min(from.y, to.y) > box.bottom;
  if (isBesideBox) return false;

  // Compare the line's distance from the box's centre with the box's extent in that direction.
  const dx = to.x - from.x;
  const dy = to.y - from.y;
  const centreX = (box.left + box.right) / 2 - from.x;
  const centreY = (box.top + box.bottom) / 2 - from.y;
  const extent = Math.abs(dy) * (box.right - box.left) + Math.abs(dx) * (box.bottom - box.top);
  return Math.abs(dx * centreY - dy * centreX) < extent / 2;
}
