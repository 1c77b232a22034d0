/* Small helpers for the labels and sentences of views. */
import { plural } from "./words.js";

/** The approximate width of a character in the 11-pixel font of labels, in pixels. */
export const CHARACTER_WIDTH = 6.1;

/** How many colours the classes `lk-hue-0`, `lk-hue-1`, ... provide. */
export const HUE_COUNT = 5;

/**
 * Join the parts that are present, as in `joinPresent(" · ", [name, isDown && "crashed"])`.
 * @param {string} separator
 * @param {(string | false | null | undefined)[]} parts
 */
export function joinPresent(separator, parts) {
  return parts.filter(Boolean).join(separator);
}

/**
 * Describe the columns of a `Grid` that are out of sight, for its buttons.
 * @param {string} noun What a column stands for, such as "term".
 * @param {[number, number]} visibleRange
 * @param {number} total The number of columns.
 */
export function hiddenColumns(noun, [from, to], total) {
  return {
    before: from > 0 ? plural(from, `earlier ${noun}`) : "",
    after: to < total ? plural(total - to, `later ${noun}`) : "",
  };
}
