/* The symbols of message types, and the other shapes that several modules draw. */

/** @import { Glyph } from "../types.d.ts" */

const SHAPES = [
  "circle",
  "diamond",
  "triangle",
  "square",
  "hexagon",
  "wedge",
  "star",
  "pill",
];
/** These only tell message types or nodes apart, so none of them has a meaning. */
export const COLORS = ["tint1", "tint2", "tint3", "tint4", "ink"];

/** The SVG path of a leader's crown, whose base is centred on the origin. */
export const CROWN_PATH = "M-13 0L-15 -11L-6.5 -5L0 -14L6.5 -5L15 -11L13 0Z";

const REPLY_SUFFIX = /(Reply|Response|Result|Acknowledgement|Acknowledged|Ack|Ok|OK|ed)$/;
/** Without its suffix, a reply's name must be this long, or it would match unrelated names. */
const MIN_STEM_LENGTH = 3;

/**
 * Guess from its name which request a message type answers: "GetReply" answers "Get".
 * @param {string} name
 * @param {Iterable<string>} names The message types to choose from.
 * @returns {string | null} Null if the type does not look like a reply to any of them.
 */
function requestOf(name, names) {
  const stem = name.replace(REPLY_SUFFIX, "");
  if (stem === name || stem.length < MIN_STEM_LENGTH) return null;
  return [...names].find((other) => other !== name && other.startsWith(stem)) ?? null;
}

/**
 * Assign a symbol to each message type. A reply gets a hollow version of its request's symbol.
 * @param {Iterable<string>} names The types, in order of first appearance.
 */
export function assignGlyphs(names) {
  /** @type {Map<string, Glyph>} */
  const glyphs = new Map();
  let assignedCount = 0;
  for (const name of names) {
    const request = requestOf(name, glyphs.keys());
    if (request) {
      glyphs.set(name, { ...glyphs.get(request), hollow: true });
    } else {
      const shape = SHAPES[assignedCount % SHAPES.length];
      const color = COLORS[assignedCount % COLORS.length];
      glyphs.set(name, { shape, color, hollow: false });
      assignedCount += 1;
    }
  }
  return glyphs;
}

/**
 * Return the SVG path of a shape that is centred on the origin.
 * @param {string} shape One of SHAPES.
 * @param {number} radius The radius of the circle. The other shapes are enlarged to look as big.
 */
export function outline(shape, radius) {
  switch (shape) {
    case "diamond":
      return polygon(4, [radius * 1.2]);
    case "triangle":
      return polygon(3, [radius * 1.3]);
    case "square":
      return polygon(4, [radius * 1.25], Math.PI / 4);
    case "hexagon":
      return polygon(6, [radius * 1.12]);
    case "wedge":
      return polygon(3, [radius * 1.3], Math.PI / 2);
    case "star":
      return polygon(10, [radius * 1.4, radius * 0.65]);
    case "pill": {
      const halfWidth = radius * 1.3;
      const halfHeight = radius * 0.6;
      return `M${-halfWidth} ${-halfHeight}H${halfWidth}V${halfHeight}H${-halfWidth}Z`;
    }
    default: {
      const halfCircle = `A${radius} ${radius} 0 1 1`;
      return `M${-radius} 0${halfCircle} ${radius} 0${halfCircle} ${-radius} 0Z`;
    }
  }
}

/**
 * Return the SVG path of a polygon whose corners are at equal angles around the origin.
 * @param {number} cornerCount
 * @param {number[]} radii The corners' distances from the origin, used in turn.
 * @param {number} [firstAngle] By default the first corner points up.
 */
function polygon(cornerCount, radii, firstAngle = -Math.PI / 2) {
  const corners = Array.from({ length: cornerCount }, (_, i) => {
    const radius = radii[i % radii.length];
    const angle = firstAngle + (2 * Math.PI * i) / cornerCount;
    return `${(radius * Math.cos(angle)).toFixed(2)} ${(radius * Math.sin(angle)).toFixed(2)}`;
  });
  return `M${corners.join("L")}Z`;
}
