/*
 * Arranges the name and the details inside a node. No text is cut or becomes too small to read:
 * the node's circle widens into an ellipse instead.
 */
import { measureText, MIN_FONT_SIZE } from "../base/measure.js";
import { clamp } from "../base/numbers.js";

// Sizes in pixels.
const MAX_NAME_FONT_SIZE = 24;
const MAX_DETAIL_FONT_SIZE = 16;
/** The space between a text and the outline. */
const PADDING = 3;
/** The smallest radii that are high enough for a name, for one detail below it, and for two. */
const MIN_RADIUS_FOR_LINES = [9, 20, 28];

const NAME_FONT_WEIGHT = 700;
/** The height of a line, and that of its letters, relative to the font size. */
const LINE_HEIGHT = 1.14;
const LETTER_HEIGHT = 0.76;
/** For a detail, a node becomes at most this many times as wide as it is high. */
const MAX_STRETCH = 1.5;

/**
 * @typedef {{text: string, size: number, y: number, fontWeight: number}} Line
 * @typedef {object} Inscription
 * @property {Line[]} lines The name and the details, or nothing if even the name has no room.
 * @property {number} halfWidth Half the width of the ellipse that holds them.
 * @property {number} halfHeight Half the height of the lines.
 */

/**
 * Arrange a name and as many of the details as fit.
 * @param {string} name
 * @param {string[]} details The most important one first.
 * @param {object} room
 * @param {number} room.radius
 * @param {number} room.width How wide the node can be without touching a neighbour.
 * @param {boolean} room.needsName Whether the name is drawn even in a crowd of small nodes.
 * @returns {Inscription}
 */
export function inscribe(name, details, { radius, width, needsName }) {
  let inscription = arrange([name], radius);
  const isCrowded = radius < MIN_RADIUS_FOR_LINES[1] && 2 * inscription.halfWidth > width;
  if (!needsName && (isCrowded || radius < MIN_RADIUS_FOR_LINES[0])) {
    return { lines: [], halfWidth: radius, halfHeight: 0 };
  }

  const allowance = Math.max(inscription.halfWidth, radius) + (MAX_STRETCH - 1) * radius;
  const maxHalfWidth = Math.max(inscription.halfWidth, Math.min(allowance, width / 2));
  const texts = [name];
  for (const detail of details) {
    if (!(radius >= MIN_RADIUS_FOR_LINES[texts.length])) break;
    const longer = arrange([...texts, detail], radius);
    if (longer.halfWidth > maxHalfWidth) continue;
    texts.push(detail);
    inscription = longer;
  }
  return inscription;
}

/**
 * Stack texts around a node's centre, each as large as suits the circle.
 * @param {string[]} texts The name first.
 * @param {number} radius
 * @returns {Inscription}
 */
function arrange(texts, radius) {
  const lines = texts.map((text, index) => {
    const isName = index === 0;
    const fontWeight = isName ? NAME_FONT_WEIGHT : 400;
    const preferredSize = isName
      ? Math.min(MAX_NAME_FONT_SIZE, radius * 0.46)
      : Math.min(MAX_DETAIL_FONT_SIZE, radius * 0.33);
    // Away from its centre, a circle is about this wide.
    const fittingSize = (radius * 1.5) / measureText(text, 1, fontWeight);
    const size = Math.max(MIN_FONT_SIZE, Math.min(preferredSize, fittingSize));
    return { text, size, fontWeight, y: 0 };
  });

  const halfHeight = lines.reduce((sum, { size }) => sum + size * LINE_HEIGHT, 0) / 2;
  let top = -halfHeight;
  for (const line of lines) {
    line.y = top + (line.size * LINE_HEIGHT) / 2;
    top += line.size * LINE_HEIGHT;
  }
  const halfWidth = Math.max(radius, ...lines.map((line) => halfWidthAround(line, radius)));
  return { lines, halfWidth, halfHeight };
}

/**
 * Return half the width of the ellipse that passes by the outer corners of a line.
 * @param {Line} line
 * @param {number} radius Half the ellipse's height.
 */
function halfWidthAround({ text, size, y, fontWeight }, radius) {
  const cornerX = measureText(text, size, fontWeight) / 2 + PADDING;
  const cornerY = Math.abs(y) + (size * LETTER_HEIGHT) / 2;
  return cornerX / Math.sqrt(1 - clamp(cornerY / radius, 0, 0.9) ** 2);
}
