/* The labels that say what a message in flight contains, for messages that a caption mentions. */
import { classes, setAttribute, setText, svg } from "./dom.js";
import { direction, formatPoint } from "./layout.js";
import { clamp } from "./numbers.js";
import { clip, textWidth } from "./words.js";

/** @import { Geometry } from "./layout.js" */
/** @import { Emphasis, Flight, Glyph, Point } from "./types.d.ts" */
/** @import { ValueLines } from "./value_lines.js" */

const MAX_TEXT_LENGTH = 26;
/** A lost message's label stops at this fraction of the way, so that it does not seem to arrive. */
const MAX_LOST_PROGRESS = 0.9;

// Sizes in pixels.
const LABEL_HEIGHT = 27;
const LETTER_WIDTH = 7.9;
const PADDING = 24;
/** The distance from a node, which leaves room for its votes and its crown. */
const NODE_CLEARANCE = 18;
/** The distance between two labels. */
const LABEL_CLEARANCE = 4;

/**
 * A label's centre and size. `halfWidth` includes the scale.
 * @typedef {{x: number, y: number, halfWidth: number, scale: number}} Box
 */

export class Labels {
  /** @type {Map<number, SVGGElement>} The visible labels, by the seq of the message's send. */
  _elements = new Map();

  /**
   * @param {SVGElement} layer
   * @param {ValueLines} valueLines
   */
  constructor(layer, valueLines) {
    this.layer = layer;
    this.valueLines = valueLines;
  }

  /**
   * Show each label that covers no node, no line of values and no other label.
   * @param {Flight[]} flights
   * @param {Map<number, string>} texts By the seq of the send.
   * @param {Geometry} geometry
   * @param {Emphasis} emphasis
   * @returns {Set<number>} The sends whose labels are shown.
   */
  draw(flights, texts, geometry, { glyphs, reducedMotion }) {
    const { centres, radius } = geometry;
    const candidates = flights
      .filter(({ seq, from, to }) =>
        texts.has(seq) && from !== to && centres.has(from) && centres.has(to)
      )
      .sort((a, b) => a.seq - b.seq);
    // Labels that are visible already are placed first, so that they do not flicker.
    const shownFlights = candidates.filter(({ seq }) => this._elements.has(seq));
    const otherFlights = candidates.filter(({ seq }) => !this._elements.has(seq));

    /** @type {Map<number, Box>} */
    const boxes = new Map();
    const sendersAndTexts = new Set();
    for (const flight of [...shownFlights, ...otherFlights]) {
      const text = clip(texts.get(flight.seq), MAX_TEXT_LENGTH);
      const senderAndText = `${flight.from} ${text}`;
      if (sendersAndTexts.has(senderAndText)) continue; // A broadcast needs only one label.

      const box = placeLabel(flight, text, geometry, reducedMotion);
      if (!box) continue;
      if ([...centres.values()].some((centre) => coversNode(box, centre, radius))) continue;
      if (this.valueLines.overlaps(box, (box.scale * LABEL_HEIGHT) / 2)) continue;
      if ([...boxes.values()].some((other) => boxesOverlap(box, other))) continue;

      sendersAndTexts.add(senderAndText);
      boxes.set(flight.seq, box);
      this._show(flight, text, box, glyphs.get(flight.name));
    }

    for (const [seq, element] of this._elements) {
      if (boxes.has(seq)) continue;
      element.remove();
      this._elements.delete(seq);
    }
    return new Set(boxes.keys());
  }

  /**
   * @param {Flight} flight
   * @param {string} text
   * @param {Box} box
   * @param {Glyph | undefined} glyph
   */
  _show({ seq, lost, fading }, text, { x, y, halfWidth, scale }, glyph) {
    if (!this._elements.has(seq)) this._create(seq);
    const element = this._elements.get(seq);
    const [background, textElement] = element.children;

    const colorClass = `lk-${glyph?.color ?? "ink"}`;
    const labelClasses = classes(
      "lk-label",
      colorClass,
      glyph?.hollow && "lk-reply",
      lost && "lk-lost",
    );
    setAttribute(element, "class", labelClasses);
    setAttribute(element, "transform", `translate(${formatPoint(x, y)}) scale(${scale})`);
    setAttribute(element, "opacity", (1 - fading).toFixed(2));
    setAttribute(background, "x", (-halfWidth / scale).toFixed(1));
    setAttribute(background, "width", (2 * halfWidth / scale).toFixed(1));
    setText(textElement, text);
  }

  /** @param {number} seq */
  _create(seq) {
    const element = svg(
      "g",
      { "data-seq": seq },
      svg("rect", { height: LABEL_HEIGHT, y: -LABEL_HEIGHT / 2, rx: LABEL_HEIGHT / 2 }),
      svg("text", { dy: "0.35em" }),
    );
    this._elements.set(seq, element);
    this.layer.append(element);
  }
}

/**
 * Return the scale of labels, which are smaller among small nodes.
 * @param {number} nodeRadius
 */
function labelScale(nodeRadius) {
  if (nodeRadius < 20) return 0.7;
  if (nodeRadius < 34) return 0.85;
  return 1;
}

/**
 * Place a label between its message's sender and receiver, clear of both.
 * @param {Flight} flight
 * @param {string} text
 * @param {Geometry} geometry
 * @param {boolean} reducedMotion
 * @returns {Box | null} Null if the two are too close together.
 */
function placeLabel(flight, text, { size, centres, radius }, reducedMotion) {
  const sender = centres.get(flight.from);
  const { length, ux, uy } = direction(sender, centres.get(flight.to));
  const scale = labelScale(radius);
  const halfWidth = scale * (textWidth(text) * LETTER_WIDTH + PADDING) / 2;
  const halfHeight = scale * LABEL_HEIGHT / 2;

  // The distance from the label's centre to its edge, in the direction of flight.
  const extent = Math.min(halfWidth / Math.abs(ux), halfHeight / Math.abs(uy));
  const inset = radius + Math.min(NODE_CLEARANCE, radius * 0.5) + extent;
  if (2 * inset > length) return null;

  let { progress } = flight;
  if (reducedMotion) progress = 0.5;
  else if (flight.lost) progress = Math.min(progress, MAX_LOST_PROGRESS);
  const distance = inset + (length - 2 * inset) * progress;

  const marginX = halfWidth + 2;
  const marginY = LABEL_HEIGHT / 2 + 2;
  return {
    x: clamp(sender.x + ux * distance, marginX, size.width - marginX),
    y: clamp(sender.y + uy * distance, marginY, size.height - marginY),
    halfWidth,
    scale,
  };
}

/**
 * @param {Box} box
 * @param {Point} node
 * @param {number} radius
 */
function coversNode({ x, y, halfWidth, scale }, node, radius) {
  const dx = Math.max(0, Math.abs(node.x - x) - halfWidth);
  const dy = Math.max(0, Math.abs(node.y - y) - (scale * LABEL_HEIGHT) / 2);
  return Math.hypot(dx, dy) < radius + 2;
}

/**
 * @param {Box} first
 * @param {Box} second
 */
function boxesOverlap(first, second) {
  const overlapsInX =
    Math.abs(first.x - second.x) < first.halfWidth + second.halfWidth + LABEL_CLEARANCE;
  const overlapsInY = Math.abs(first.y - second.y) < LABEL_HEIGHT + LABEL_CLEARANCE;
  return overlapsInX && overlapsInY;
}
