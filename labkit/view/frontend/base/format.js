/* Small helpers for the labels and sentences of views. */

/** The approximate width of a character in the 11-pixel font of labels, in pixels. */
export const CHARACTER_WIDTH = 6.1;

/**
 * Join the parts that are present, as in `joinPresent(" · ", [name, isDown && "crashed"])`.
 * @param {string} separator
 * @param {(string | false | null | undefined)[]} parts
 */
export function joinPresent(separator, parts) {
  return parts.filter(Boolean).join(separator);
}
