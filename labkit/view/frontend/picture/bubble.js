/* The speech bubble that shows a node's note. */
import { boxAround, overlap } from "../base/boxes.js";
import { setAttribute, setText, svg } from "../base/dom.js";
import { formatPoint } from "../base/geometry.js";
import { measureText } from "../base/measure.js";
import { clamp } from "../base/numbers.js";
import { clip } from "../base/words.js";

/** @import { Geometry } from "../base/geometry.js" */
/** @import { Box, Point } from "../types.d.ts" */

const MAX_TEXT_LENGTH = 34;
// Sizes in pixels.
const FONT_SIZE = 11;
const PADDING = 8;
/** Half the bubble's height, with a small margin. */
const HALF_HEIGHT = 12;

/** A bubble that does not fit beside its node is as bad as one that covers this many others. */
const MISFIT_PENALTY = 8;

export class Bubble {
  /** @type {Box | null} Where it is, if it is visible. */
  box = null;

  constructor() {
    this.outline = svg("path");
    this.text = svg("text", { dy: "0.35em" });
    this.element = svg(
      "g",
      { class: "lk-bubble", "pointer-events": "none" },
      this.outline,
      this.text,
    );
    this.element.style.display = "none";
    this.drawnKey = "";
  }

  /**
   * @param {string | null} note Null hides the bubble.
   * @param {string} id The node that made the note.
   * @param {Geometry} geometry
   */
  draw(note, id, geometry) {
    this.element.style.display = note ? "" : "none";
    if (!note) {
      this.box = null;
      this.drawnKey = "";
      return;
    }

    const text = clip(note, MAX_TEXT_LENGTH);
    const node = geometry.centres.get(id);
    const key = `${text} ${node.x} ${node.y} ${geometry.size.width}`;
    if (key === this.drawnKey) return;
    this.drawnKey = key;

    const halfWidth = measureText(text, FONT_SIZE) / 2 + PADDING;
    const { x, y } = bestPosition(node, halfWidth, geometry);
    this.box = boxAround({ x, y }, 2 * halfWidth, 2 * HALF_HEIGHT);
    setText(this.text, text);
    setAttribute(this.element, "transform", `translate(${formatPoint(x, y)})`);
    setAttribute(this.outline, "d", outlinePath(halfWidth, { x: node.x - x, y: node.y - y }));
  }
}

/**
 * Choose the position around a node at which its bubble covers the fewest other nodes and panels.
 * @param {Point} node
 * @param {number} halfWidth Half the bubble's width.
 * @param {Geometry} geometry
 * @returns {Point}
 */
function bestPosition(node, halfWidth, { size, centres, radius, panelBoxes = [] }) {
  /** At this horizontal distance between their centres, the bubble touches a node. */
  const touchDistance = halfWidth + radius;
  const offsetAbove = -radius - 32;
  const offsetsByPreference = [
    [0, offsetAbove],
    [0, radius + 34],
    [touchDistance + 10, 0],
    [-touchDistance - 10, 0],
    [halfWidth * 0.8, offsetAbove],
    [-halfWidth * 0.8, offsetAbove],
  ];
  const otherCentres = [...centres.values()].filter((centre) => centre !== node);

  const candidates = offsetsByPreference.map(([dx, dy]) => {
    const x = clamp(node.x + dx, halfWidth + 2, size.width - halfWidth - 2);
    const y = clamp(node.y + dy, HALF_HEIGHT, size.height - HALF_HEIGHT);
    const isDetached = Math.abs(x - node.x) > touchDistance + 12;
    const coversOwnNode = Math.abs(x - node.x) < touchDistance &&
      Math.abs(y - node.y) < HALF_HEIGHT + radius;
    const coveredNodes = otherCentres.filter((other) =>
      Math.abs(other.x - x) < touchDistance && Math.abs(other.y - y) < HALF_HEIGHT + radius
    );
    const penalty = isDetached || coversOwnNode ? MISFIT_PENALTY : 0;
    const box = boxAround({ x, y }, 2 * halfWidth, 2 * HALF_HEIGHT);
    const coveredPanels = panelBoxes.filter((panelBox) => overlap(box, panelBox));
    return { x, y, cost: coveredNodes.length + coveredPanels.length + penalty };
  });
  return candidates.reduce((best, candidate) => (candidate.cost < best.cost ? candidate : best));
}

/**
 * Return the SVG path of a rounded box. It has a tail if its node is above or below it.
 * @param {number} halfWidth
 * @param {Point} node Relative to the bubble's centre.
 */
function outlinePath(halfWidth, node) {
  const tailX = clamp(node.x, -halfWidth + 12, halfWidth - 12);
  const topTail = node.y < 0 ? `H${tailX - 5}L${tailX} -17L${tailX + 5} -10` : "";
  const bottomTail = node.y > 0 ? `H${tailX + 5}L${tailX} 17L${tailX - 5} 10` : "";
  const left = -halfWidth + 6;
  const right = halfWidth - 6;
  const rightEnd = "q6 0 6 6v8q0 6 -6 6";
  const leftEnd = "q-6 0 -6 -6v-8q0 -6 6 -6";
  return `M${left} -10${topTail}H${right}${rightEnd}${bottomTail}H${left}${leftEnd}Z`;
}
