/* Small numerical helpers. */

/** The tolerance when two times are compared. A recording rounds times to the nanosecond. */
export const TIME_EPSILON = 1e-9;

/**
 * Limit a value to a range. If the range is empty, `high` wins.
 * @param {number} value
 * @param {number} low
 * @param {number} high
 */
export function clamp(value, low, high) {
  return Math.min(Math.max(value, low), high);
}

/**
 * Return the index of the first item whose key exceeds `bound`, by binary search. This is also the
 * number of items whose key is at most `bound`.
 * @template T
 * @param {T[]} items Sorted by key, in ascending order.
 * @param {number} bound
 * @param {(item: T) => number} [key]
 */
export function upperBound(items, bound, key = Number) {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (key(items[middle]) <= bound) low = middle + 1;
    else high = middle;
  }
  return low;
}
