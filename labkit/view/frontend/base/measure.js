/* Measures the texts of a picture, without making the browser lay out the page. */
import { formatNumber, ROUNDING_MARK, SIGNIFICANT_DIGITS } from "./words.js";

/** The font of `.lk-canvas` in picture.css. The kernel's plan is made for its widths. */
const FONT_FAMILY = 'Helvetica, Arial, "Liberation Sans", sans-serif';
/** Texts are measured at this size, and scaled. At a small one, hinting would round the widths. */
const REFERENCE_SIZE = 100;
/** Counters produce new texts without end, so the cache is emptied at this size. */
const MAX_CACHED_WIDTHS = 2000;
/** The plan's widths are estimates. Every text has at least this many pixels to spare. */
const SLACK = 5;
const FINAL_FRACTION = /(?<![^ ])≈?(-?\d+\.\d+(?:e[-+]\d+)?)$/;

/** @type {Map<string, number>} */
const widths = new Map();
/** @type {CanvasRenderingContext2D | undefined} */
let context;

/**
 * Return the width of a text in pixels.
 * @param {string} text
 * @param {number} fontSize In pixels.
 * @param {boolean} [isBold]
 */
export function measureText(text, fontSize, isBold = false) {
  const key = `${isBold} ${text}`;
  if (!widths.has(key)) {
    if (widths.size >= MAX_CACHED_WIDTHS) widths.clear();
    context ??= document.createElement("canvas").getContext("2d");
    context.font = `${isBold ? 700 : 400} ${REFERENCE_SIZE}px ${FONT_FAMILY}`;
    widths.set(key, context.measureText(text).width);
  }
  return (widths.get(key) * fontSize) / REFERENCE_SIZE;
}

/**
 * Shorten a text to the width that the plan has reserved for it. A fraction at its end is rounded
 * further, if that is enough.
 * @param {string} text
 * @param {number} width
 * @param {number} fontSize
 * @param {boolean} [isBold]
 */
export function truncateToWidth(text, width, fontSize, isBold = false) {
  if (measureText(text, fontSize, isBold) <= width + SLACK) return text;
  const fraction = FINAL_FRACTION.exec(text);
  for (let digits = SIGNIFICANT_DIGITS - 1; fraction && digits > 0; digits -= 1) {
    const rounded = formatNumber(Number(fraction[1]), digits).replace(ROUNDING_MARK, "");
    const line = text.slice(0, fraction.index) + ROUNDING_MARK + rounded;
    if (measureText(line, fontSize, isBold) <= width) return line;
  }
  // No letter is narrower than a pixel.
  const letters = [...text].slice(0, width);
  while (letters.length && measureText(`${letters.join("")}…`, fontSize, isBold) > width) {
    letters.pop();
  }
  return `${letters.join("")}…`;
}
