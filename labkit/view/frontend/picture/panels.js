/* The panels that hold the elements of the nodes and clients, and the frames of their groups. */
import { ELEMENT_GAP, FRAME_TITLE_HEIGHT } from "./arrangement.js";
import { classes, setAttribute, svg } from "../base/dom.js";
import { isBlank } from "../data/drawings.js";
import { BOLD, FONT_SIZE } from "./element_sizes.js";
import { clockReading, describeElement, drawElement, isIdle } from "./elements.js";
import { formatPoint } from "../base/geometry.js";
import { measureText } from "../base/measure.js";
import { clamp } from "../base/numbers.js";

/** @import { Panel } from "./arrangement.js" */
/** @import { Drawings } from "../data/drawings.js" */
/** @import { Box, DrawnElement, Point, Scene, SceneNode } from "../types.d.ts" */

/** How far a frame's title is from the frame's left edge, and the space around it. In pixels. */
const TITLE_INDENT = 12;
const TITLE_PADDING = 4;
/** A rounder frame would touch the corners of the cards inside it. */
const FRAME_RADIUS = 8;

/**
 * @typedef {object} DrawnSlot
 * @property {DrawnElement} element
 * @property {string} key What else its look depends on.
 * @property {SVGElement} shape
 * @property {number} height
 * @property {string} text The element in words.
 */

/** The elements of one node or client. Each is drawn again only when its look has changed. */
export class PanelShape {
  /** @type {Box | null} The part of the panel that is in use. */
  usedBox = null;
  /** The elements in words. */
  description = "";

  /** @type {Map<string, DrawnSlot>} */
  _drawnBySlot = new Map();

  /**
   * @param {string} id
   * @param {Panel} panel
   * @param {Point} centre Of the node or client.
   */
  constructor(id, panel, centre) {
    this.id = id;
    this.panel = panel;
    this.centre = centre;
    // The stem shows whose panel it is. It lies below the node and the elements.
    this.stem = svg("path", { class: "lk-stem" });
    this.element = svg("g", { "data-panel": id }, this.stem);
  }

  /**
   * @param {Drawings} drawings
   * @param {Scene} scene
   * @param {SceneNode} [node] Absent for a client.
   */
  draw(drawings, scene, node) {
    const { box, sizes } = this.panel;
    const { current, previous } = drawings.at(this.id, scene.count);
    const allElements = node?.record.member === false ? [] : current?.elements ?? [];
    const elements = allElements.filter((element) =>
      sizes.has(element.slot) && !isBlank(element) && !isIdle(element, node)
    );
    const isChangedNow = current?.seq >= scene.step[0];
    const anchor = clamp((this.centre.x - box.left) / (box.right - box.left), 0, 1);

    let hasChanged = elements.length !== this._drawnBySlot.size;
    for (const [slot, { shape }] of this._drawnBySlot) {
      if (elements.some((element) => element.slot === slot)) continue;
      shape.remove();
      this._drawnBySlot.delete(slot);
    }
    for (const element of elements) {
      const { slot } = element;
      const before = isChangedNow ? previous?.elements.find((old) => old.slot === slot) : undefined;
      const moment = { time: scene.time, node, previous: before, anchor };
      const key = `${Boolean(before) && before !== element} ${clockReading(element, moment)}`;
      const drawn = this._drawnBySlot.get(slot);
      if (drawn?.element === element && drawn.key === key) continue;

      const { shape, height } = drawElement(element, sizes.get(slot), moment);
      drawn?.shape.remove();
      this.element.append(shape);
      const text = describeElement(element, moment);
      this._drawnBySlot.set(slot, { element, key, shape, height, text });
      hasChanged = true;
    }
    if (hasChanged) this._stack(elements);
    setAttribute(this.element, "class", classes("lk-elements", node?.up === false && "lk-dimmed"));
  }

  /**
   * Put the elements below each other, as near to their node as the panel allows.
   * @param {DrawnElement[]} elements
   */
  _stack(elements) {
    const { box, sizes } = this.panel;
    const { centre } = this;
    const heights = elements.map(({ slot }) => this._drawnBySlot.get(slot).height);
    const height = heights.reduce((sum, next) => sum + next + ELEMENT_GAP, -ELEMENT_GAP);
    const top = clamp(centre.y - height / 2, box.top, box.bottom - height);

    let y = top;
    for (const [index, { slot }] of elements.entries()) {
      const { shape } = this._drawnBySlot.get(slot);
      setAttribute(shape, "transform", `translate(${formatPoint(box.left, y)})`);
      y += heights[index] + ELEMENT_GAP;
    }
    this.usedBox = elements.length ? { ...box, top, bottom: top + height } : null;
    this.description = elements.map(({ slot }) => this._drawnBySlot.get(slot).text).join("; ");

    const stemEnd = formatPoint(
      clamp(centre.x, box.left, box.right),
      clamp(centre.y, top, top + height),
    );
    const hasCard = elements.some(({ slot }) => sizes.get(slot).isCard);
    setAttribute(this.stem, "d", hasCard ? `M${formatPoint(centre.x, centre.y)}L${stemEnd}` : "");
  }
}

/**
 * Draw a group's frame, with the title on its upper edge.
 * @param {string} title
 * @param {Box} frame
 * @returns {{shape: SVGElement, titleBox: Box}}
 */
export function drawFrame(title, { left, right, top, bottom }) {
  const titleWidth = measureText(title, FONT_SIZE, BOLD) + 2 * TITLE_PADDING;
  // A title that is too long for its indent is centred on the frame.
  const titleLeft = left + Math.min(TITLE_INDENT, (right - left - titleWidth) / 2);
  const titleTop = top - FRAME_TITLE_HEIGHT / 2;
  const plate = { x: titleLeft, y: titleTop, width: titleWidth, height: FRAME_TITLE_HEIGHT, rx: 4 };
  const shape = svg(
    "g",
    { class: "lk-group" },
    svg("rect", { x: left, y: top, width: right - left, height: bottom - top, rx: FRAME_RADIUS }),
    svg("rect", { class: "lk-plate", ...plate }),
    svg("text", { x: titleLeft + titleWidth / 2, y: top, dy: "0.35em" }, title),
  );
  const titleBox = {
    left: titleLeft,
    right: titleLeft + titleWidth,
    top: titleTop,
    bottom: titleTop + FRAME_TITLE_HEIGHT,
  };
  return { shape, titleBox };
}
