/* Finds the texts on a page that are too small, cut, clipped, or covered by something else. */

const MIN_FONT_PIXELS = 11;
/** Two things may overlap by this many pixels, because a letter does not fill its box. */
const TOLERANCE = 1;
/** Letters take this part of the font size in height. The rest of a line is empty. */
const INK_HEIGHT = 0.72;
/** A text is probed for shapes at points that are this many pixels apart. */
const PROBE_DISTANCE = 3;
/** A shape that is more transparent than this does not hide a text. */
const MIN_COVERING_OPACITY = 0.3;

/** These are for screen readers, tooltips and closed menus. */
const UNSEEN = ".lk-aloud, .lk-said, title, option";
/** An ellipsis in these means "there is more to choose", and not that a text was cut. */
const CONTROLS = "button, select, .lk-legend, .lk-view-legend";
/** The lines of these shapes spoil a text even if they are drawn beneath it. */
const OUTLINES = ".lk-cross, .lk-crown, .lk-ring, .lk-client rect, .lk-badge circle";

/**
 * A piece of text that is visible.
 * @typedef {object} Text
 * @property {Element} element
 * @property {string} content
 * @property {number} fontPixels
 * @property {DOMRect[]} lines The boxes around its letters, one for each line.
 */

/**
 * Yield what is wrong with the texts within an element.
 * @param {Element} root
 * @returns {Generator<{kind: string, sentence: string}>} Problems have the same `kind` if they are
 *   the same fault of the same kind of element.
 */
export function* illegibleTexts(root) {
  const texts = visibleTexts(root);
  const shapes = visibleShapes(root);
  for (const [index, text] of texts.entries()) {
    const { element, content, fontPixels } = text;
    const problem = (fault, detail = "") => ({
      kind: `${nameOf(element)} ${fault}`,
      sentence: `“${content}” (${nameOf(element)}) ${fault}${detail}`,
    });

    if (fontPixels < MIN_FONT_PIXELS - 0.05) {
      yield problem("is too small", `: ${fontPixels.toFixed(1)} px`);
    }
    if (isCut(text)) yield problem("is cut");
    const clipper = findClipper(text, root);
    if (clipper) yield problem(`is clipped by ${nameOf(clipper)}`);
    for (const other of texts.slice(index + 1)) {
      if (text.lines.some((line) => other.lines.some((otherLine) => overlap(line, otherLine)))) {
        yield problem(`overlaps ${nameOf(other.element)}`, ` “${other.content}”`);
      }
    }
    for (const shape of shapes) {
      if (spoils(shape, text)) yield problem(`is crossed by ${nameOf(shape.element)}`);
    }
  }
}

/** Name an element by its tag and the nearest CSS class. */
function nameOf(element) {
  const named = element.closest("[class]");
  const className = `.${named.classList[0]}`;
  return named === element ? className : `${className} ${element.localName}`;
}

function isVisible(element) {
  return element.checkVisibility({ opacityProperty: true, visibilityProperty: true });
}

/** @returns {Text[]} */
function visibleTexts(root) {
  const texts = [];
  const walker = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
  const range = document.createRange();
  while (walker.nextNode()) {
    const content = walker.currentNode.data.trim();
    const element = walker.currentNode.parentElement;
    if (!content || element.closest(UNSEEN) || !isVisible(element)) continue;

    const matrix = element.getScreenCTM?.();
    const scale = matrix ? Math.hypot(matrix.a, matrix.b) : 1;
    const fontPixels = parseFloat(getComputedStyle(element).fontSize) * scale;
    range.selectNodeContents(walker.currentNode);
    const lines = [...range.getClientRects()]
      .filter((line) => line.width > 0)
      .map(({ x, y, width, height }) => {
        const inkHeight = Math.min(height, fontPixels * INK_HEIGHT);
        return new DOMRect(x, y + (height - inkHeight) / 2, width, inkHeight);
      })
      .filter((line) => !isScrolledAway(line, element, root));
    if (lines.length) texts.push({ element, content, fontPixels, lines });
  }
  return texts;
}

function* ancestors(element, root) {
  for (let ancestor = element; ancestor !== root; ancestor = ancestor.parentElement) yield ancestor;
}

/** Return whether a line is out of sight, but can be scrolled to. */
function isScrolledAway(line, element, root) {
  return ancestors(element, root).some((ancestor) =>
    canScroll(ancestor) && !overlap(line, ancestor.getBoundingClientRect())
  );
}

function canScroll(element) {
  // Nobody scrolls a caption while it plays.
  if (element.matches(".lk-beside")) return false;
  return ["auto", "scroll"].includes(getComputedStyle(element).overflowX);
}

/** @param {Text} text */
function isCut({ element, content }) {
  const isSign = content === "…" || content.startsWith("… ");
  return content.includes("…") && !isSign && !element.closest(CONTROLS);
}

/** Return the element that hides a part of a text for good, if there is one. */
function findClipper({ element, lines }, root) {
  const sticksOutOf = (container) => {
    const box = container.getBoundingClientRect();
    return lines.some((line) => !contains(box, line));
  };
  for (const ancestor of ancestors(element, root)) {
    const { overflowX, display, scrollbarWidth } = getComputedStyle(ancestor);
    const isBox = ancestor instanceof HTMLElement ? display !== "inline" : !ancestor.ownerSVGElement;
    if (overflowX === "visible" || !isBox || !sticksOutOf(ancestor)) continue;
    // A scroll bar tells the reader how to see the rest.
    return canScroll(ancestor) && scrollbarWidth !== "none" ? null : ancestor;
  }
  return sticksOutOf(root) ? root : null;
}

function visibleShapes(root) {
  return [...root.querySelectorAll("svg :is(path, circle, ellipse, rect, line, polygon, polyline)")]
    .filter(isVisible)
    .map((element) => ({ element, box: element.getBoundingClientRect() }));
}

/** Return whether a shape lies on a text, or is an outline that runs through it. */
function spoils({ element, box }, text) {
  // A level line has no height, and its stroke is not part of its box.
  const reach = new DOMRect(box.x - 2, box.y - 2, box.width + 4, box.height + 4);
  const lines = text.lines.filter((line) => overlap(line, reach));
  if (!lines.length) return false;

  const position = text.element.compareDocumentPosition(element);
  const isAbove = Boolean(position & Node.DOCUMENT_POSITION_FOLLOWING);
  if (!isAbove && (!element.matches(OUTLINES) || hasOwnBackground(text, element))) return false;

  const style = getComputedStyle(element);
  const covers = (paint, opacity) =>
    !["none", "rgba(0, 0, 0, 0)"].includes(paint) &&
    opacity * style.opacity >= MIN_COVERING_OPACITY;
  const hasStroke = covers(style.stroke, style.strokeOpacity);
  const hasFill = covers(style.fill, style.fillOpacity) && (isAbove || !hasStroke);
  const toShape = element.getScreenCTM().inverse();
  return lines.flatMap(probePoints).some((screenPoint) => {
    const point = screenPoint.matrixTransform(toShape);
    if (hasStroke && element.isPointInStroke(point)) return true;
    return isAbove && hasFill && element.isPointInFill(point);
  });
}

/** Return whether a text is on a plate, such as a badge, which hides a shape further down. */
function hasOwnBackground(text, shape) {
  const plate = text.element.previousElementSibling;
  if (!plate?.matches("rect, circle") || plate === shape) return false;
  const position = shape.compareDocumentPosition(plate);
  const box = plate.getBoundingClientRect();
  return Boolean(position & Node.DOCUMENT_POSITION_FOLLOWING) &&
    text.lines.every((line) => contains(box, line));
}

/** @param {DOMRect} line */
function probePoints({ left, right, top, bottom }) {
  const points = [];
  for (let x = left + TOLERANCE; x <= right - TOLERANCE; x += PROBE_DISTANCE) {
    for (const y of [top + TOLERANCE, (top + bottom) / 2, bottom - TOLERANCE]) {
      points.push(new DOMPoint(x, y));
    }
  }
  return points;
}

function overlap(first, second) {
  const width = Math.min(first.right, second.right) - Math.max(first.left, second.left);
  const height = Math.min(first.bottom, second.bottom) - Math.max(first.top, second.top);
  return width > TOLERANCE && height > TOLERANCE;
}

function contains(outer, inner) {
  return inner.left >= outer.left - TOLERANCE && inner.right <= outer.right + TOLERANCE &&
    inner.top >= outer.top - TOLERANCE && inner.bottom <= outer.bottom + TOLERANCE;
}
