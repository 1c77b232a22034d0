/* The sides of a partition. */

/**
 * Return the side with the most nodes, or the first of several. The others count as cut off.
 * @param {string[][]} sides
 */
export function largestSide(sides) {
  const sizes = sides.map((side) => side.length);
  return sides[sizes.indexOf(Math.max(...sizes))];
}

/**
 * Return the sides of a partition without one node, from the smallest to the largest.
 * @param {string[][] | null} groups Null if there is no partition.
 * @param {string[]} otherIds All members but that node. One in no group joins the largest side.
 */
export function sidesOfOthers(groups, otherIds) {
  const sides = (groups ?? [])
    .map((group) => group.filter((id) => otherIds.includes(id)))
    .filter((side) => side.length)
    .sort((a, b) => a.length - b.length);
  const placedIds = new Set(sides.flat());
  const largest = sides.pop() ?? [];
  return [...sides, [...largest, ...otherIds.filter((id) => !placedIds.has(id))]];
}

/**
 * Return whether two partitions have the same sides, in any order.
 * @param {string[][]} first
 * @param {string[][]} second
 */
export function haveSameSides(first, second) {
  /** @param {string[][]} sides */
  const keyOf = (sides) => JSON.stringify(sides.map((side) => [...side].sort()).sort());
  return keyOf(first) === keyOf(second);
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
