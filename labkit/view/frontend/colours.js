/* The state that an animation is about, as the label and the colour of a node (labkit/view/director/colours.py). */
import { upperBound } from "./trace.js";

const COLOURS = ["green", "amber", "pink", "blue", "violet"];

/** @typedef {{text?: string, colour?: string | null}} State  without a text, the node keeps its usual words */

/** What the `watch` function says of a node or a client; without one, the colour of the node's main attribute.
 * @param {import("./film.js").Film} film @param {string} id @param {number} time
 * @param {import("./types.d.ts").SceneNode} [node] @returns {State} */
export function coloured({ watched, carries }, id, time, node) {
  if (watched) {
    const rows = watched[id] ?? [];
    const [, text, colour] = rows[upperBound(rows, time + 1e-9, ([at]) => at) - 1] ?? [];
    return { text, colour };
  }
  const { of, values } = carries[id] ?? {};
  if (!values || node?.look !== "member") return {};
  const value = node.attributes[of];
  if (typeof value === "boolean") return { colour: value ? COLOURS[0] : null };
  if (value === undefined || JSON.stringify(value) === JSON.stringify(values[0])) return {};
  return {
    colour: typeof value === "string" && values.includes(value)
      ? COLOURS[values.indexOf(value) - 1]
      : "green",
  };
}
