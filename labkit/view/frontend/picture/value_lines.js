/* The lines of values at the nodes of a failing run. labkit/view/cited.py writes their text. */
import { boxAround } from "../base/boxes.js";
import { setAttribute, setText, svg } from "../base/dom.js";
import { clamp, upperBound } from "../base/numbers.js";
import { clip, textWidth } from "../base/words.js";

/** @import { Geometry } from "../base/geometry.js" */
/** @import { Trace } from "../data/trace.js" */
/** @import { Point } from "../types.d.ts" */

// Sizes in pixels.
const LINE_HEIGHT = 13;
/** The average in a wide font, such as DejaVu Sans. With less, neighbouring lines overprint. */
const LETTER_WIDTH = 6.4;
/** The height of a node's two lines. */
const BLOCK_HEIGHT = 2 * LINE_HEIGHT;
// The space between a node and its lines is left to the ring that marks it, and to a crown.
const GAP_BELOW = 10;
const GAP_ABOVE = 15;
const GAP_BESIDE = 12;
/** The space beside the lines. */
const MARGIN = 4;
/** Few lines reach further than this from their node. */
const TYPICAL_WIDTH = 130;

/** With room for fewer letters than this, a line would show no more than its attribute's name. */
const MIN_LETTERS = 12;

/**
 * The space for one node's lines.
 * @typedef {{x: number, top: number, left: number, right: number}} Room The lines are as near
 *   to `x` as they can be.
 */

export class ValueLines {
  element = svg("g", { class: "lk-values" });
  /** @type {Map<string, Room & {texts: SVGTextElement[], stem: SVGElement}>} By node. */
  _blocks = new Map();
  /** @type {Map<SVGTextElement, {x: number, y: number, halfWidth: number}>} The visible lines. */
  _extents = new Map();

  /** @param {Trace} trace */
  constructor(trace) {
    this.trace = trace;
  }

  /** Return the boxes of the visible lines. */
  boxes() {
    return [...this._extents.values()].map((line) =>
      boxAround(line, 2 * line.halfWidth, LINE_HEIGHT)
    );
  }

  /** Return the boxes that the lines may take. */
  rooms() {
    return [...this._blocks.values()].map(({ x, top, left, right }) => ({
      left: Math.max(left, x - TYPICAL_WIDTH),
      right: Math.min(right, x + TYPICAL_WIDTH),
      top,
      bottom: top + BLOCK_HEIGHT,
    }));
  }

  /** @param {Geometry} geometry */
  place({ size, centres, radius }) {
    const ids = this.trace.nodes.filter((id) => Object.hasOwn(this.trace.drawnValues, id));
    const blocks = ids.map((id) => {
      const { stemPath, ...room } = roomOf(centres.get(id), { size, centres, radius });
      const texts = [1, 2].map((line) =>
        svg("text", { "data-of": id, y: room.top + line * LINE_HEIGHT - 2 })
      );
      return { ...room, texts, stem: svg("path", { d: stemPath }) };
    });

    for (const block of blocks) {
      for (const { x, y } of centres.values()) {
        const isBeside = y + radius > block.top && y - radius < block.top + BLOCK_HEIGHT;
        if (isBeside) stopAt(block, x, radius);
      }
      // Two blocks at the same height share the space between their nodes.
      for (const other of blocks) {
        const isBeside = other !== block && Math.abs(other.top - block.top) < BLOCK_HEIGHT;
        if (isBeside) stopAt(block, (block.x + other.x) / 2, 0);
      }
    }
    this._blocks = new Map(ids.map((id, index) => [id, blocks[index]]));
    this._extents.clear();
    this.element.replaceChildren(...blocks.flatMap(({ stem, texts }) => [stem, ...texts]));
  }

  /**
   * Draw a node's lines, centred on it as far as their room allows.
   * @param {string} id
   * @param {number} count How many events have happened.
   * @returns {boolean} Whether any line is drawn.
   */
  draw(id, count) {
    if (!this._blocks.has(id)) return false;
    const { x, top, left, right, texts, stem } = this._blocks.get(id);
    const changes = this.trace.drawnValues[id] ?? [];
    const letterCount = Math.floor((right - left - 2 * MARGIN) / LETTER_WIDTH);
    const [, lines = []] = changes[upperBound(changes, count, ([since]) => since) - 1] ?? [];
    const shownLines = letterCount < MIN_LETTERS ? [] : lines;

    for (const [index, element] of texts.entries()) {
      const text = index < shownLines.length ? clip(shownLines[index], letterCount) : "";
      const halfWidth = (textWidth(text) * LETTER_WIDTH) / 2 + MARGIN;
      const centreX = clamp(x, left + halfWidth, right - halfWidth);
      const centreY = top + (index + 0.5) * LINE_HEIGHT;
      setText(element, text);
      setAttribute(element, "x", centreX);
      if (text) this._extents.set(element, { x: centreX, y: centreY, halfWidth });
      else this._extents.delete(element);
    }
    stem.toggleAttribute("hidden", !shownLines.length);
    return shownLines.length > 0;
  }
}

/**
 * Choose where a node's lines go, and the stem that shows whose lines they are.
 * @param {Point} centre
 * @param {Geometry} geometry
 * @returns {Room & {stemPath: string}}
 */
function roomOf({ x, y }, { size, centres, radius }) {
  // The links are towards the middle, so the lines go outwards if there is room.
  const topIfAbove = y - radius - GAP_ABOVE - BLOCK_HEIGHT;
  const isAbove = topIfAbove > 0 && y < size.height / 2 - radius / 2;
  const top = isAbove ? topIfAbove : y + radius + GAP_BELOW;
  const isTaken = [...centres.values()].some((other) =>
    Math.abs(other.x - x) < radius && other.y + radius > top &&
    other.y - radius < top + BLOCK_HEIGHT
  );
  if (!isTaken) {
    const stemTop = isAbove ? top + BLOCK_HEIGHT + 1 : y + radius;
    const stemPath = `M${x} ${stemTop}v${(isAbove ? GAP_ABOVE : GAP_BELOW) - 1}`;
    return { x, top, left: 0, right: size.width, stemPath };
  }

  // In a column of nodes, lines above or below a node would seem to be its neighbour's.
  const side = x < size.width / 2 ? 1 : -1;
  const edge = x + side * (radius + GAP_BESIDE);
  const [left, right] = side > 0 ? [edge, size.width] : [0, edge];
  const stemPath = `M${x + side * radius} ${y}H${edge}`;
  return { x: edge, top: y - LINE_HEIGHT, left, right, stemPath };
}

/**
 * Narrow a room so that it ends at an obstacle.
 * @param {Room} room
 * @param {number} x The obstacle's centre.
 * @param {number} halfWidth
 */
function stopAt(room, x, halfWidth) {
  if (x < room.x) room.left = Math.max(room.left, x + halfWidth);
  else room.right = Math.min(room.right, x - halfWidth);
}
