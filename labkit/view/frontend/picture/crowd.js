/*
 * The picture of a very large cluster, on a canvas: a grid with one dot per node, shaded by an
 * attribute, and short lines for some of the messages.
 */
import { html, setAttribute, setChildren, setText } from "../base/dom.js";
import { clamp } from "../base/numbers.js";
import { canvasScale, pointerWithin } from "../base/page.js";
import { plural } from "../base/words.js";

/** @import { Trace } from "../data/trace.js" */
/** @import { Emphasis, Glyph, Palette, Point, Scene, SceneNode, Value } from "../types.d.ts" */

/** At most this many messages in flight are drawn. */
const MAX_MESSAGES = 250;
/** The length of a message's line, as a fraction of the distance that it travels. */
const TRAIL_FRACTION = 0.12;

// Sizes in pixels.
const TOOLBAR_HEIGHT = 34;
const MIN_CANVAS_HEIGHT = 80;
const PADDING = 8;
const MIN_DOT_RADIUS = 1.2;
const MAX_DOT_RADIUS = 9;

/** Shades run from 1 for the lowest value to this for the highest. */
const MAX_SHADE = 6;
/** The shade of a node that has no value. */
const NEUTRAL_SHADE = 2;

/** The palette's colour for each value of `SceneNode.look`. */
const LOOK_COLORS = {
  leader: "blue",
  candidate: "amber",
  member: "ink",
  down: "muted",
  new: "line",
};

/** @typedef {{look: SceneNode["look"], shade: number, color: string}} Dot */

/**
 * @typedef {object} CrowdHandlers
 * @property {(id: string) => void} onnode A node was clicked, or found by its name.
 * @property {() => void} onclear The background was clicked.
 * @property {() => Palette} palette
 * @property {() => void} refresh
 */

export class Crowd {
  /** The canvas's size in CSS pixels, and its own pixels per CSS pixel. */
  _size = { width: 0, height: 0, scale: 1 };
  /** The number of columns, the side of a cell, and the grid's top left corner. */
  _grid = { columns: 1, cellSize: 0, left: 0, top: 0 };
  /** Holds only the dots. Few of them change between frames, so the others are not drawn again. */
  _dotLayer = document.createElement("canvas");
  /** @type {Dot[]} The dots that are on `_dotLayer` now. */
  _drawnDots = [];
  /** Identifies the size and theme for which the layer was drawn. */
  _dotLayerKey = "";
  /** @type {string | null} Identifies the attributes that the menu offers. */
  _shadeOptionsKey = null;

  /**
   * @param {Trace} trace
   * @param {CrowdHandlers} handlers
   */
  constructor(trace, handlers) {
    this.trace = trace;
    this.handlers = handlers;
    this.indexOf = new Map(trace.nodes.map((id, index) => [id, index]));

    const suggestionsId = `lk-nodes-${Math.random().toString(36).slice(2)}`;
    const suggestions = trace.nodes.map((id) => html("option", { value: id }));
    this.finder = html("input", {
      class: "lk-input",
      list: suggestionsId,
      placeholder: "Find a node",
      "aria-label": "Find a node",
    });
    this.finder.addEventListener("change", () => {
      if (this.indexOf.has(this.finder.value)) handlers.onnode(this.finder.value);
    });
    this.shadeMenu = html("select", {
      class: "lk-button lk-tiny",
      "aria-label": "Colour by",
      onchange: () => handlers.refresh(),
    });
    this.summary = html("span");
    const toolbar = html(
      "div",
      { class: "lk-crowd-bar" },
      this.finder,
      html("datalist", { id: suggestionsId }, suggestions),
      html("label", {}, "shade by ", this.shadeMenu),
      this.summary,
    );

    this.canvas = html("canvas", { role: "img" });
    this.canvas.addEventListener("click", (event) => {
      const id = this._nodeAt(event);
      if (id) handlers.onnode(id);
      else handlers.onclear();
    });
    this.canvas.addEventListener("pointermove", (event) => {
      this.canvas.title = this._nodeAt(event) ?? "";
    });
    this.element = html("div", { class: "lk-crowd" }, toolbar, this.canvas);
  }

  /**
   * @param {number} width
   * @param {number} totalHeight Including the toolbar.
   */
  resize(width, totalHeight) {
    const height = Math.max(MIN_CANVAS_HEIGHT, totalHeight - TOOLBAR_HEIGHT);
    const scale = canvasScale(this.canvas);
    this._size = { width, height, scale };
    this.canvas.width = Math.round(width * scale);
    this.canvas.height = Math.round(height * scale);
    Object.assign(this.canvas.style, { width: `${width}px`, height: `${height}px` });

    // Choose square cells in a grid of about the same shape as the canvas.
    const cellCount = this.trace.nodes.length + this.trace.clients.length;
    const columns = Math.max(1, Math.ceil(Math.sqrt((cellCount * width) / height)));
    const rows = Math.ceil(cellCount / columns);
    const cellSize = Math.min((width - PADDING) / columns, (height - PADDING) / rows);
    const left = (width - cellSize * columns) / 2;
    const top = (height - cellSize * rows) / 2;
    this._grid = { columns, cellSize, left, top };
  }

  /**
   * @param {Scene} scene
   * @param {Emphasis} emphasis
   */
  draw(scene, { selected, glyphs, partitionSide }) {
    if (!this._size.width) return;
    const palette = this.handlers.palette();
    this._updateShadeMenu(scene);

    const attribute = this.shadeMenu.value;
    const values = scene.nodes.map((node) =>
      attribute && node.up ? magnitude(node.attributes[attribute]) : null
    );
    const range = rangeOf(values);
    const dots = scene.nodes.map(({ look }, i) => ({
      look,
      shade: shadeOf(values[i], range),
      color: attribute && look === "member" ? "tint1" : LOOK_COLORS[look],
    }));
    this._updateDotLayer(dots, palette);

    const context = this.canvas.getContext("2d");
    const { scale } = this._size;
    context.resetTransform();
    context.clearRect(0, 0, this.canvas.width, this.canvas.height);
    context.drawImage(this._dotLayer, 0, 0);
    context.setTransform(scale, 0, 0, scale, 0, 0);
    this._drawMessages(context, scene, glyphs, palette);
    for (const id of partitionSide) this._drawRing(context, id, palette.fault);
    if (selected?.type === "node") this._drawRing(context, selected.id, palette.text);

    const summary = summarizeScene(scene, range);
    setText(this.summary, summary);
    setAttribute(this.canvas, "aria-label", summary);
  }

  get _dotRadius() {
    return clamp(this._grid.cellSize * 0.38, MIN_DOT_RADIUS, MAX_DOT_RADIUS);
  }

  /**
   * @param {number} index A node's index in `trace.nodes`.
   * @returns {Point}
   */
  _centreOf(index) {
    const { columns, cellSize, left, top } = this._grid;
    return {
      x: left + cellSize * ((index % columns) + 0.5),
      y: top + cellSize * (Math.floor(index / columns) + 0.5),
    };
  }

  /**
   * @param {MouseEvent} event
   * @returns {string | undefined}
   */
  _nodeAt(event) {
    const { columns, cellSize, left, top } = this._grid;
    const { x, y } = pointerWithin(this.canvas, event);
    const column = Math.floor((x - left) / cellSize);
    const row = Math.floor((y - top) / cellSize);
    if (column < 0 || column >= columns || row < 0) return undefined;
    return this.trace.nodes[row * columns + column];
  }

  /**
   * Offer the attributes that have a magnitude. The first is used unless the reader chose another.
   * @param {Scene} scene
   */
  _updateShadeMenu(scene) {
    const names = this.trace.attributes.filter((name) =>
      scene.nodes.some((node) => magnitude(node.attributes[name]) !== null)
    );
    const key = names.join();
    if (key === this._shadeOptionsKey) return;
    this._shadeOptionsKey = key;

    const previousAttribute = this.shadeMenu.value;
    setChildren(
      this.shadeMenu,
      html("option", { value: "" }, "role"),
      names.map((name) => html("option", { value: name }, name)),
    );
    this.shadeMenu.value = names.includes(previousAttribute) ? previousAttribute : names[0] ?? "";
  }

  /**
   * Draw the dots that have changed since the last frame.
   * @param {Dot[]} dots
   * @param {Palette} palette
   */
  _updateDotLayer(dots, palette) {
    const { width, height, scale } = this._size;
    const key = `${width} ${height} ${scale} ${dots.length} ${palette.blue}`;
    if (key !== this._dotLayerKey) {
      this._dotLayerKey = key;
      this._drawnDots = [];
      // Setting the size of a canvas also clears it.
      this._dotLayer.width = this.canvas.width;
      this._dotLayer.height = this.canvas.height;
    }

    const context = this._dotLayer.getContext("2d");
    const { cellSize } = this._grid;
    context.setTransform(scale, 0, 0, scale, 0, 0);
    for (const [index, dot] of dots.entries()) {
      const previousDot = this._drawnDots[index];
      const isUnchanged = previousDot?.look === dot.look && previousDot.shade === dot.shade &&
        previousDot.color === dot.color;
      if (isUnchanged) continue;
      const centre = this._centreOf(index);
      if (previousDot) {
        context.clearRect(centre.x - cellSize / 2, centre.y - cellSize / 2, cellSize, cellSize);
      }
      this._drawDot(context, centre, dot, palette);
    }
    this._drawnDots = dots;
  }

  /**
   * Draw a cross for a crashed node, an empty circle for one that has not started, or else a disc.
   * @param {CanvasRenderingContext2D} context
   * @param {Point} centre
   * @param {Dot} dot
   * @param {Palette} palette
   */
  _drawDot(context, { x, y }, { look, shade, color }, palette) {
    const radius = this._dotRadius;
    context.fillStyle = palette[color];
    context.strokeStyle = palette[color];
    context.lineWidth = 1.6;
    context.beginPath();

    if (look === "down") {
      context.moveTo(x - radius, y - radius);
      context.lineTo(x + radius, y + radius);
      context.moveTo(x + radius, y - radius);
      context.lineTo(x - radius, y + radius);
      context.stroke();
      return;
    }

    context.arc(x, y, radius, 0, 2 * Math.PI);
    if (look === "new") {
      context.stroke();
    } else if (look === "member") {
      context.globalAlpha = 0.12 + (0.88 * shade) / MAX_SHADE;
      context.fill();
      context.globalAlpha = 1;
      context.strokeStyle = palette.line;
      context.lineWidth = 0.7;
      context.stroke();
    } else {
      context.fill();
    }
  }

  /**
   * @param {CanvasRenderingContext2D} context
   * @param {string} id
   * @param {string} color
   */
  _drawRing(context, id, color) {
    if (!this.indexOf.has(id)) return;
    const { x, y } = this._centreOf(this.indexOf.get(id));
    context.strokeStyle = color;
    context.lineWidth = 2.4;
    context.beginPath();
    context.arc(x, y, this._dotRadius + 3, 0, 2 * Math.PI);
    context.stroke();
  }

  /**
   * @param {CanvasRenderingContext2D} context
   * @param {Scene} scene
   * @param {Map<string, Glyph>} glyphs
   * @param {Palette} palette
   */
  _drawMessages(context, scene, glyphs, palette) {
    context.lineWidth = 1;
    for (const { from, to, progress, name, lost } of scene.flights.slice(0, MAX_MESSAGES)) {
      if (!this.indexOf.has(from) || !this.indexOf.has(to)) continue;
      const sender = this._centreOf(this.indexOf.get(from));
      const receiver = this._centreOf(this.indexOf.get(to));
      const head = pointBetween(sender, receiver, progress);
      const tail = pointBetween(sender, receiver, Math.max(0, progress - TRAIL_FRACTION));

      const color = lost ? palette.fault : palette[glyphs.get(name)?.color ?? "ink"];
      context.strokeStyle = color;
      context.fillStyle = color;
      context.beginPath();
      context.moveTo(tail.x, tail.y);
      context.lineTo(head.x, head.y);
      context.stroke();
      context.fillRect(head.x - 1.5, head.y - 1.5, 3, 3);
    }
  }
}

/**
 * @param {Point} from
 * @param {Point} to
 * @param {number} fraction
 * @returns {Point}
 */
function pointBetween(from, to, fraction) {
  return { x: from.x + (to.x - from.x) * fraction, y: from.y + (to.y - from.y) * fraction };
}

/**
 * Convert a value to a number that can be shown as a shade: a collection counts by its size.
 * @param {Value} value
 * @returns {number | null} Null for a string or a missing value.
 */
function magnitude(value) {
  if (typeof value === "number" || typeof value === "boolean") return Number(value);
  if (Array.isArray(value)) return value.length;
  if (value && typeof value === "object") return Object.keys(value).length;
  return null;
}

/** @typedef {{min: number, max: number}} ValueRange */

/**
 * @param {(number | null)[]} values
 * @returns {ValueRange | null} Null if all values are null.
 */
function rangeOf(values) {
  const numbers = values.filter((value) => value !== null);
  return numbers.length ? { min: Math.min(...numbers), max: Math.max(...numbers) } : null;
}

/**
 * @param {number | null} value
 * @param {ValueRange | null} range
 */
function shadeOf(value, range) {
  if (value === null) return NEUTRAL_SHADE;
  if (range.min === range.max) return MAX_SHADE;
  const fraction = (value - range.min) / (range.max - range.min);
  return 1 + Math.round(fraction * (MAX_SHADE - 1));
}

/**
 * @param {Scene} scene
 * @param {ValueRange | null} range
 */
function summarizeScene(scene, range) {
  let summary = plural(scene.nodes.length, "node");
  if (range && range.max > range.min) summary += `: pale ${range.min}, full ${range.max}`;
  else if (range) summary += `: ${range.max} everywhere`;
  if (scene.counts.crashed) summary += `; × crashed: ${scene.counts.crashed}`;
  return summary;
}
