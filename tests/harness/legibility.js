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

/** These are for screen readers, the keyboard's focus, tooltips and closed menus. */
const UNSEEN = ".lk-aloud, .lk-said, title, option";
/** An ellipsis in these means "there is more to choose", and not that a text was cut. */
const CONTROLS = "button, select, .lk-legend, .lk-picture-legend, .lk-view-legend";
/** The debugger abbreviates a program's values on purpose, since they can have any length. */
const ABBREVIATED = ".lk-jump code, .lk-step-row";
/** These precede the picture for the sake of the keyboard, but a z-index draws them on top. */
const RAISED = ".lk-requests *";
/** The lines of these shapes spoil a text even if they are drawn beneath it. */
const OUTLINES = ".lk-card-background, .lk-avatar, .lk-timer";

/**
 * A piece of text that is visible.
 * @typedef {object} Text
 * @property {Element} element
 * @property {number} order Its place in the document. What comes later is drawn on top.
 * @property {string} content
 * @property {number} fontPixels
 * @property {Box[]} lines The boxes around its letters, one for each line.
 */
/**
 * A rectangle. It is a plain object, because reading a DOMRect is slow.
 * @typedef {{left: number, top: number, right: number, bottom: number}} Box
 */
/**
 * An element that hides what sticks out of it.
 * @typedef {object} Frame
 * @property {Element} element
 * @property {Box} box
 * @property {boolean} scrolls Up and down.
 * @property {boolean} scrollsAcross
 * @property {boolean} hasScrollBar
 */

/** @type {Map<Element, Frame[]>} What `framesAround` has found in the current inspection. */
const framesByElement = new Map();

/**
 * Yield what is wrong with the texts within an element.
 * @param {Element} root
 * @returns {Generator<{kind: string, sentence: string}>} Problems have the same `kind` if they are
 *   the same fault of the same kind of element.
 */
export function* illegibleTexts(root) {
  framesByElement.clear();
  const paintOrder = [...root.querySelectorAll("*"), ...root.querySelectorAll(RAISED)];
  const orders = new Map(paintOrder.map((element, i) => [element, i]));
  const texts = visibleTexts(root, orders);
  const shapes = visibleShapes(root, orders);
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

/**
 * Yield the texts that stick out of their cards.
 * @param {Element} root
 * @returns {Generator<{kind: string, sentence: string}>}
 */
export function* strayTexts(root) {
  for (const card of root.querySelectorAll(".lk-card[text-anchor=start]")) {
    const sheet = boxOf(card.querySelector(".lk-card-background"));
    // The heads of a table stand above its first card, and a badge may straddle the edge.
    for (const text of card.querySelectorAll("text:not(.lk-side, .lk-heads *, .lk-term-badge *)")) {
      if (!text.textContent || !isVisible(text) || contains(sheet, boxOf(text))) continue;
      const sentence = `“${text.textContent}” is outside its card`;
      yield { kind: `${nameOf(text)} is outside its card`, sentence };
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
  // Chromium calls the children of a hidden SVG group visible.
  if (element.closest("g[style*='display: none'], g[hidden]")) return false;
  return element.checkVisibility({ opacityProperty: true, visibilityProperty: true });
}

/** @returns {Text[]} */
function visibleTexts(root, orders) {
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
        const top = y + (height - inkHeight) / 2;
        return { left: x, top, right: x + width, bottom: top + inkHeight };
      })
      .filter((line) => !isScrolledAway(line, element, root));
    if (lines.length) texts.push({ element, order: orders.get(element), content, fontPixels, lines });
  }
  return texts;
}

/**
 * @param {Element} element
 * @param {number} [margin] By how much the box is enlarged on each side.
 * @returns {Box}
 */
function boxOf(element, margin = 0) {
  const { left, top, right, bottom } = element.getBoundingClientRect();
  return { left: left - margin, top: top - margin, right: right + margin, bottom: bottom + margin };
}

/** @returns {Frame[]} The innermost first. The root is one, because a notebook's output ends there. */
function framesAround(element, root) {
  if (!framesByElement.has(element)) {
    const { overflowX, overflowY, display, scrollbarWidth } = getComputedStyle(element);
    const isBox = element instanceof HTMLElement ? display !== "inline" : !element.ownerSVGElement;
    const frames = element === root ? [] : [...framesAround(element.parentElement, root)];
    if (element === root || (isBox && overflowX !== "visible")) {
      const [scrollsAcross, scrolls] = [overflowX, overflowY].map((overflow) =>
        ["auto", "scroll"].includes(overflow)
      );
      const hasScrollBar = (scrolls || scrollsAcross) && scrollbarWidth !== "none";
      frames.unshift({ element, box: boxOf(element), scrolls, scrollsAcross, hasScrollBar });
    }
    framesByElement.set(element, frames);
  }
  return framesByElement.get(element);
}

/** Return whether a line is out of sight, but can be scrolled to. */
function isScrolledAway(line, element, root) {
  return framesAround(element, root).some((frame) =>
    !overlap(line, frame.box) && canScrollTo(line, frame)
  );
}

/** @param {Box} line @param {Frame} frame */
function canScrollTo(line, { box, scrolls, scrollsAcross }) {
  const column = { ...box, top: -Infinity, bottom: Infinity };
  return scrollsAcross || (scrolls && contains(column, line));
}

/** @param {Text} text */
function isCut({ element, content }) {
  const isSign = content === "…" || content.startsWith("… ");
  // In a label such as "Put (tea, …, 4)", the dots stand for whole fields, and no word is cut.
  const words = content.replace(/(\(|, )…(?=[,)])/g, "$1");
  return words.includes("…") && !isSign && !element.closest(`${CONTROLS}, ${ABBREVIATED}`);
}

/** Return the element that hides a part of a text for good, if there is one. */
function findClipper({ element, lines }, root) {
  const frames = framesAround(element, root);
  const frame = frames.find(({ box }) => lines.some((line) => !contains(box, line)));
  // A scroll bar tells the reader how to see the rest.
  const isReachable = frame?.hasScrollBar && lines.every((line) => canScrollTo(line, frame));
  return isReachable ? undefined : frame?.element;
}

function visibleShapes(root, orders) {
  return [...root.querySelectorAll("svg :is(path, circle, ellipse, rect, line, polygon, polyline)")]
    .filter((element) => isVisible(element))
    .map((element) => ({
      element,
      order: orders.get(element),
      isOutline: element.matches(OUTLINES),
      // A level line has no height, and its stroke is not part of its box.
      reach: boxOf(element, 2),
    }));
}

/** Return whether a shape lies on a text, or is an outline that runs through it. */
function spoils({ element, order, isOutline, reach }, text) {
  const lines = text.lines.filter((line) => overlap(line, reach));
  if (!lines.length) return false;

  const isAbove = order > text.order;
  if (!isAbove && (!isOutline || hasOwnBackground(text, element))) return false;

  const style = getComputedStyle(element);
  const covers = (paint, opacity) =>
    !["none", "rgba(0, 0, 0, 0)"].includes(paint) &&
    opacity * style.opacity >= MIN_COVERING_OPACITY;
  const hasStroke = covers(style.stroke, style.strokeOpacity);
  const hasFill = isAbove && covers(style.fill, style.fillOpacity);
  if (!hasStroke && !hasFill) return false;

  const { a, b, c, d, e, f } = element.getScreenCTM().inverse();
  const toShape = ({ x, y }) => ({ x: a * x + c * y + e, y: b * x + d * y + f });
  const isInside = (point) => element.isPointInFill(toShape(point));
  // Probing is slow, and most texts lie well within the outline around them.
  if (!hasFill && lines.flatMap(corners).every(isInside)) return false;
  return lines.flatMap(probePoints).some((point) =>
    (hasStroke && element.isPointInStroke(toShape(point))) || (hasFill && isInside(point))
  );
}

/** @param {Box} line */
function corners({ left, right, top, bottom }) {
  return [left, right].flatMap((x) => [{ x, y: top }, { x, y: bottom }]);
}

/** Return whether a text is on a plate, such as a badge, which hides a shape further down. */
function hasOwnBackground(text, shape) {
  const plate = text.element.previousElementSibling;
  if (!plate?.matches("rect, circle") || plate === shape) return false;
  const position = shape.compareDocumentPosition(plate);
  const box = boxOf(plate);
  return Boolean(position & Node.DOCUMENT_POSITION_FOLLOWING) &&
    text.lines.every((line) => contains(box, line));
}

/** @param {Box} line */
function probePoints({ left, right, top, bottom }) {
  const points = [];
  for (let x = left + TOLERANCE; x <= right - TOLERANCE; x += PROBE_DISTANCE) {
    for (const y of [top + TOLERANCE, (top + bottom) / 2, bottom - TOLERANCE]) {
      points.push({ x, y });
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
