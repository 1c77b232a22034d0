/* Measures texts in the reader's own font, without making the browser lay out the page. */

/** The font of `.labkit-view` in style.css. */
const FONT_FAMILY = 'system-ui, -apple-system, "Segoe UI", Roboto, "Helvetica Neue", sans-serif';
/** Texts are measured at this size, and scaled. At a small one, hinting would round the widths. */
const REFERENCE_SIZE = 100;
/** Counters produce new texts without end, so the cache is emptied at this size. */
const MAX_CACHED_WIDTHS = 2000;

/** No text of a picture is smaller than this, in pixels. */
export const MIN_FONT_SIZE = 11;

/** @type {Map<string, number>} */
const widths = new Map();
/** @type {CanvasRenderingContext2D | undefined} */
let context;

/**
 * Return the width of a text in pixels.
 * @param {string} text
 * @param {number} fontSize In pixels.
 * @param {number} [fontWeight]
 */
export function measureText(text, fontSize, fontWeight = 400) {
  const key = `${fontWeight} ${text}`;
  if (!widths.has(key)) {
    if (widths.size >= MAX_CACHED_WIDTHS) widths.clear();
    context ??= document.createElement("canvas").getContext("2d");
    context.font = `${fontWeight} ${REFERENCE_SIZE}px ${FONT_FAMILY}`;
    widths.set(key, context.measureText(text).width);
  }
  return (widths.get(key) * fontSize) / REFERENCE_SIZE;
}
