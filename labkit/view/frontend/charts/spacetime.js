/* The space-time diagram: a line for each node, an arrow for each message, and time to the right.
   It can highlight the causal past and future of an event.

   The diagram shows a window of time that follows the cursor. Its content is painted on a hidden
   canvas, the layer, which is wider than the window. Most frames only copy a part of the layer to
   the screen; painting is needed only for new events and for what comes into sight. */
import {
  AXIS_HEIGHT,
  fitToGutter,
  gutterWidth,
  REPAINT_INTERVAL_MILLISECONDS,
  RIGHT_MARGIN,
  TimeWindow,
} from "./axis.js";
import { isNodeEvent, lightConeOf } from "../data/causality.js";
import { html, setAttribute, setChildren, setText } from "../base/dom.js";
import { clamp, upperBound } from "../base/numbers.js";
import { canvasScale, pointerWithin } from "../base/page.js";
import { messageLines, paintPeriod, strokeLines, SYMBOL_OVERHANG_FRACTION } from "./spacepaint.js";
import { describeEvent, excerpt, messageFields, plural, truncate } from "../base/words.js";

/** @import { LightCone } from "../data/causality.js" */
/** @import { Geometry, Line } from "./spacepaint.js" */
/** @import { Trace } from "../data/trace.js" */
/** @import { ViewState, Handlers, Palette, Point, Scene } from "../types.d.ts" */

const MAX_NODE_ROWS = 40;
const MAX_CLIENT_ROWS = 6;
const MAX_CLOCK_ENTRIES = 12;

/* Sizes in pixels. */
const MIN_HEIGHT = 90;
const TOP_MARGIN = 8;
const FONT_SIZE = 11;
const FONT = `${FONT_SIZE}px system-ui, sans-serif`;
/** The pointer picks a message within this distance. */
const PICK_DISTANCE = 6;
const TOOLTIP_WIDTH = 250;

/** The layer extends beyond the window's right edge by this fraction of the window. */
const LAYER_RESERVE_FRACTION = 0.35;
/** These events change how an earlier message is drawn. */
const RETROACTIVE_KINDS = new Set(["retime", "wait"]);

/* Thresholds for the number of messages in the window. Its length is chosen so that they can be
   told apart. If the reader zooms out, they become paler, and finally only a sample is drawn. They
   stay pale until there are clearly fewer, so that the diagram does not flicker. */
const IDEAL_MESSAGES_PER_WINDOW = 220;
const MESSAGES_TO_START_DENSE_MODE = 300;
const MESSAGES_TO_STOP_DENSE_MODE = 180;
const MAX_DRAWN_MESSAGES = 700;
/** If not all nodes have a row, about this fraction of the messages is between nodes that do. */
const DRAWN_FRACTION_OF_LARGE_CLUSTER = 0.05;

/** The rate of messages is estimated from the latest sends, if there are enough of them. */
const RATE_SAMPLE_SIZE = 400;
const MIN_RATE_SAMPLE_SIZE = 20;
/** The window is at least as long as this many flights, so that arrows are steep enough. */
const MIN_FLIGHTS_PER_WINDOW = 6;
const MIN_AUTOMATIC_WINDOW_SECONDS = 0.25;
/** The window is resized only when its ideal length has changed by this factor, about 2. */
const RESIZE_FACTOR = Math.exp(0.7);

export class SpaceTime {
  /* The layout, in CSS pixels. */
  _width = 0;
  _height = 0;
  _gutter = 0;
  _rowHeight = 0;
  _pixelRatio = 1;
  /** @type {Map<string, number>} The y of each row. */
  _rowY = new Map();
  /** @type {string | null} In a large cluster, this decides which nodes have a row. */
  _selectedNode = null;

  /** The length that the window has unless it is zoomed, or the run is shorter. */
  _idealWindowSeconds = 0;

  /* The layer, and what it was painted from. */
  _layer = document.createElement("canvas");
  /** The time at the layer's left edge. */
  _layerStart = 0;
  /** Identifies all that affects the layer's appearance, apart from the trace and the window. */
  _appearanceKey = "";
  _paintedEvents = 0;
  _paintedUntil = 0;
  /** When the layer was last painted, from `performance.now()`. */
  _lastPaintTime = 0;
  _stride = 1;
  _isDense = false;

  _namesLayer = document.createElement("canvas");
  _namesKey = "";

  _showsCauses = false;
  /** @type {LightCone | null} */
  _cone = null;
  _coneKey = "";
  /** @type {number | null} The send of the message under the pointer. */
  _hovered = null;

  /**
   * @param {Trace} trace
   * @param {Handlers} handlers
   */
  constructor(trace, handlers) {
    this._trace = trace;
    this._window = new TimeWindow(trace);
    this._handlers = handlers;
    this._canvas = html("canvas", {
      role: "img",
      "aria-label": "Space-time diagram: one line per node, one arrow per message",
    });
    this._causesButton = html("button", {
      type: "button",
      class: "lk-button lk-tiny",
      "aria-pressed": "false",
      title: "Highlight the causal past and future of the event at the cursor, " +
        "or of the selected message (C)",
      onclick: () => this.toggleCauses(),
    }, "Causes");
    this._tooltip = html("div", { class: "lk-tip", hidden: true });
    this._causesNote = html("p", {
      class: "lk-note lk-causes",
      "aria-live": "polite",
      hidden: true,
    });
    const zoomControls = this._window.zoomButtons(() => handlers.refresh());
    this.element = html(
      "div",
      { class: "lk-spacetime lk-panel" },
      this._canvas,
      html("div", { class: "lk-zoom" }, this._causesButton, zoomControls),
      this._tooltip,
      this._causesNote,
    );
    this._listenToPointer();
  }

  toggleCauses() {
    this._showsCauses = !this._showsCauses;
    setAttribute(this._causesButton, "aria-pressed", this._showsCauses);
    this._handlers.refresh();
  }

  /** @param {number} width */
  resize(width) {
    const rows = [...this._nodesWithRows(), ...this._trace.clients.slice(0, MAX_CLIENT_ROWS)];
    const rowsHeight = rows.length * preferredRowHeight(rows.length);
    this._width = width;
    this._height = Math.max(MIN_HEIGHT, TOP_MARGIN + rowsHeight + 4 + AXIS_HEIGHT);
    this._gutter = gutterWidth(rows);
    this._rowHeight = (this._height - AXIS_HEIGHT - TOP_MARGIN) / Math.max(1, rows.length);
    this._rowY = new Map(rows.map((id, i) => [id, TOP_MARGIN + this._rowHeight * (i + 0.5)]));

    this._pixelRatio = canvasScale(this._canvas);
    this._canvas.width = Math.round(width * this._pixelRatio);
    this._canvas.height = Math.round(this._height * this._pixelRatio);
    this._canvas.style.height = `${this._height}px`;
    // Setting the font makes the browser compute the page's styles, so no frame should do it.
    const ctx = this._canvas.getContext("2d");
    ctx.font = FONT;
    ctx.textBaseline = "middle";
  }

  /**
   * @param {Scene} scene
   * @param {ViewState} viewState
   */
  draw(scene, viewState) {
    if (!this._width) return;
    const { selected, playing } = viewState;
    const selectedMessage = selected?.type === "message" ? Number(selected.id) : null;
    const palette = this._handlers.palette();

    this._updateRows(selected?.type === "node" ? selected.id : null);
    if (!this._window.isZoomed) this._chooseWindowLength();
    this._window.follow(scene.time);
    this._updateCauses(scene, selectedMessage, playing);
    this._updateLayer(scene, viewState, selectedMessage, palette);

    const ctx = this._scaledContext(this._canvas);
    ctx.clearRect(0, 0, this._width, this._height);
    this._copyLayer(ctx);
    ctx.drawImage(this._rowNames(palette), 0, 0, this._gutter, this._height);
    this._drawTicks(ctx, palette);
    this._drawCursor(ctx, palette);
  }

  /* --- Rows --- */

  /**
   * Lay out the rows again if a node or a client has appeared, or the selection changes them.
   * @param {string | null} selectedNode
   */
  _updateRows(selectedNode) {
    const { nodes, clients } = this._trace;
    const showsOtherNodes = selectedNode !== this._selectedNode && nodes.length > MAX_NODE_ROWS;
    this._selectedNode = selectedNode;
    const rowCount = Math.min(nodes.length, MAX_NODE_ROWS) +
      Math.min(clients.length, MAX_CLIENT_ROWS);
    if (showsOtherNodes || this._rowY.size < rowCount) {
      this._appearanceKey = "";
      this.resize(this._width);
    }
  }

  /**
   * Return the nodes that get a row. In a large cluster, up to half of the rows go to the selected
   * node and its latest peers, and the others to the first nodes.
   */
  _nodesWithRows() {
    const { nodes, sends, node, peer } = this._trace;
    if (nodes.length <= MAX_NODE_ROWS) return nodes;

    const chosenIds = new Set();
    const selectedId = this._selectedNode;
    if (selectedId) {
      chosenIds.add(selectedId);
      for (let i = sends.length - 1; i >= 0 && chosenIds.size < MAX_NODE_ROWS / 2; i -= 1) {
        const seq = sends[i];
        if (node[seq] === selectedId) chosenIds.add(peer[seq]);
        else if (peer[seq] === selectedId) chosenIds.add(node[seq]);
      }
    }
    for (const id of nodes) {
      if (chosenIds.size >= MAX_NODE_ROWS) break;
      chosenIds.add(id);
    }
    return nodes.filter((id) => chosenIds.has(id));
  }

  /* --- The window and its coordinates --- */

  /** Fit the window's length to the recent rate of messages, and to the length of the run. */
  _chooseWindowLength() {
    const { now, sends, time, longestFlight } = this._trace;
    const recentSends = sends.slice(-RATE_SAMPLE_SIZE);
    let secondsPerMessage = 0;
    if (recentSends.length > MIN_RATE_SAMPLE_SIZE) {
      secondsPerMessage = (time[recentSends.at(-1)] - time[recentSends[0]]) / recentSends.length;
    }
    const idealSeconds = Math.max(
      secondsPerMessage * IDEAL_MESSAGES_PER_WINDOW,
      longestFlight * MIN_FLIGHTS_PER_WINDOW,
      MIN_AUTOMATIC_WINDOW_SECONDS,
    );
    const previousSeconds = this._idealWindowSeconds;
    if (
      idealSeconds > previousSeconds * RESIZE_FACTOR ||
      idealSeconds < previousSeconds / RESIZE_FACTOR
    ) {
      this._idealWindowSeconds = idealSeconds;
    }
    this._window.seconds = Math.min(this._idealWindowSeconds, Math.max(now, 1));
  }

  /** The time at the layer's right edge. */
  get _layerEnd() {
    return this._layerStart + this._window.seconds * (1 + LAYER_RESERVE_FRACTION);
  }

  get _pixelsPerSecond() {
    return (this._width - this._gutter - RIGHT_MARGIN) / this._window.seconds;
  }

  /** How far the window has moved over the layer. It moves by device pixels, to stay sharp. */
  get _scrollOffset() {
    const offset = (this._window.start - this._layerStart) * this._pixelsPerSecond;
    return Math.round(offset * this._pixelRatio) / this._pixelRatio;
  }

  /** @param {number} time */
  _layerX(time) {
    return this._gutter + (time - this._layerStart) * this._pixelsPerSecond;
  }

  /** @param {number} time */
  _screenX(time) {
    return this._layerX(time) - this._scrollOffset;
  }

  /** @param {number} screenX */
  _timeAt(screenX) {
    return this._window.start + (screenX - this._gutter) / this._pixelsPerSecond;
  }

  /** @returns {Geometry} The positions on the layer. */
  _geometry() {
    return {
      trace: this._trace,
      x: (time) => this._layerX(time),
      rowY: this._rowY,
      stride: this._stride,
    };
  }

  /**
   * Return a canvas's context, set up for coordinates in CSS pixels.
   * @param {HTMLCanvasElement} canvas
   */
  _scaledContext(canvas) {
    const ctx = canvas.getContext("2d");
    ctx.setTransform(this._pixelRatio, 0, 0, this._pixelRatio, 0, 0);
    return ctx;
  }

  /* --- The causal past and future --- */

  /**
   * @param {Scene} scene
   * @param {number | null} selectedMessage
   * @param {boolean} playing
   */
  _updateCauses(scene, selectedMessage, playing) {
    const trace = this._trace;
    const seq = this._showsCauses && !playing ? focusedEvent(trace, scene, selectedMessage) : null;
    this._causesNote.hidden = !this._showsCauses;
    const key = `${seq} ${trace.length} ${this._showsCauses} ${playing}`;
    if (key === this._coneKey) return;
    this._coneKey = key;

    this._cone = seq === null ? null : lightConeOf(trace, seq);
    const note = this._causesNote;
    if (this._cone) setChildren(note, describeCone(trace, this._cone));
    else if (!this._showsCauses) setText(note, "");
    else if (playing) setText(note, "Pause to see an event's causal past and future.");
    else setText(note, "There is no node event here: step to an event, or select a message.");
  }

  /* --- The layer --- */

  /**
   * Paint what the layer lacks: everything if its appearance has changed, what comes into sight if
   * the window has moved on, and new events a few times a second.
   * @param {Scene} scene
   * @param {ViewState} viewState
   * @param {number | null} selectedMessage
   * @param {Palette} palette
   */
  _updateLayer(scene, { marked, glyphs, playing }, selectedMessage, palette) {
    const trace = this._trace;
    const highlightedSends = [selectedMessage, this._hovered, ...marked.flights];
    const appearanceKey = [
      this._window.seconds,
      this._width,
      this._height,
      this._pixelRatio,
      palette.text,
      highlightedSends,
      scene.mark?.seq,
      trace.marks.length,
      this._cone?.seq,
      this._cone && trace.length,
    ].join();
    const isOutdated = appearanceKey !== this._appearanceKey ||
      this._window.start < this._layerStart;
    const mustScroll = this._window.end > this._layerEnd;
    const hasGrown = trace.length !== this._paintedEvents || trace.now !== this._paintedUntil;
    const isThrottled = playing &&
      performance.now() - this._lastPaintTime < REPAINT_INTERVAL_MILLISECONDS;
    if (!isOutdated && !mustScroll && (!hasGrown || isThrottled)) return;

    const density = this._messageDensity();
    let from;
    if (isOutdated || !this._canExtendLayer(density)) {
      this._resetLayer(density);
      from = this._layerStart - this._window.seconds * SYMBOL_OVERHANG_FRACTION;
    } else {
      const validUntil = Math.min(this._paintedUntil, this._layerEnd);
      if (mustScroll) this._scrollLayer();
      // Overlap the old content by a few pixels, which symbols at its edge may have cut off.
      from = validUntil < this._layerEnd ? validUntil - 4 / this._pixelsPerSecond : null;
    }
    this._appearanceKey = appearanceKey;
    this._paintedEvents = trace.length;
    this._paintedUntil = trace.now;
    this._lastPaintTime = performance.now();
    if (from === null) return;

    const surface = {
      ...this._geometry(),
      ctx: this._scaledContext(this._layer),
      rowHeight: this._rowHeight,
      left: this._gutter,
      bottom: this._height - AXIS_HEIGHT,
      pixelRatio: this._pixelRatio,
      windowSeconds: this._window.seconds,
      isDense: this._isDense,
      palette,
      glyphs,
      highlighted: new Set(highlightedSends),
      cone: this._cone,
      mark: scene.mark,
    };
    paintPeriod(surface, from, this._layerEnd);
  }

  /** Decide how to thin out the messages in the window. */
  _messageDensity() {
    const { sends, time, nodes, longestFlight } = this._trace;
    const firstIndex = upperBound(sends, this._window.start - longestFlight, (seq) => time[seq]);
    const endIndex = upperBound(sends, this._window.end, (seq) => time[seq]);
    let messageCount = endIndex - firstIndex;
    if (nodes.length > MAX_NODE_ROWS) messageCount *= DRAWN_FRACTION_OF_LARGE_CLUSTER;
    return {
      stride: Math.max(1, Math.ceil(messageCount / MAX_DRAWN_MESSAGES)),
      isDense:
        messageCount > (this._isDense ? MESSAGES_TO_STOP_DENSE_MODE : MESSAGES_TO_START_DENSE_MODE),
    };
  }

  /**
   * Return whether what is already on the layer can be kept.
   * @param {{stride: number, isDense: boolean}} density
   */
  _canExtendLayer({ stride, isDense }) {
    if (this._window.start > this._layerEnd || isDense !== this._isDense) return false;
    if (stride > this._stride || stride < this._stride / 2) return false;
    const newKinds = this._trace.kind.slice(this._paintedEvents);
    return !newKinds.some((kind) => RETROACTIVE_KINDS.has(kind));
  }

  /**
   * Clear the layer, and let it begin at the window.
   * @param {{stride: number, isDense: boolean}} density
   */
  _resetLayer({ stride, isDense }) {
    // If it begins on a device pixel, a message looks the same however the layer was positioned.
    const devicePixelsPerSecond = this._pixelsPerSecond * this._pixelRatio;
    const startPixel = Math.floor(this._window.start * devicePixelsPerSecond);
    this._layerStart = startPixel / devicePixelsPerSecond;
    this._stride = stride;
    this._isDense = isDense;
    this._layer.width = Math.round(this._width * (1 + LAYER_RESERVE_FRACTION) * this._pixelRatio);
    this._layer.height = this._canvas.height;
  }

  /** Move the layer's content to the left, so that it begins at the window again. */
  _scrollLayer() {
    const devicePixels = Math.round(this._scrollOffset * this._pixelRatio);
    const ctx = this._layer.getContext("2d");
    ctx.resetTransform();
    ctx.globalCompositeOperation = "copy";
    ctx.drawImage(this._layer, -devicePixels, 0);
    ctx.globalCompositeOperation = "source-over";
    this._layerStart += devicePixels / this._pixelRatio / this._pixelsPerSecond;
  }

  /* --- What is drawn in every frame --- */

  /** @param {CanvasRenderingContext2D} ctx */
  _copyLayer(ctx) {
    const left = this._gutter - 6; // A symbol at the window's start reaches into the gutter.
    const width = this._width - left;
    const source = /** @type {const} */ ([
      (left + this._scrollOffset) * this._pixelRatio,
      0,
      width * this._pixelRatio,
      this._canvas.height,
    ]);
    ctx.drawImage(this._layer, ...source, left, 0, width, this._height);
  }

  /**
   * Return a canvas with the names of the rows. It is cached, because text is slow to draw.
   * @param {Palette} palette
   */
  _rowNames(palette) {
    const geometry = [this._gutter, this._height, this._pixelRatio, this._rowY.size];
    const key = `${geometry} ${palette.muted} ${this._selectedNode}`;
    if (key === this._namesKey) return this._namesLayer;
    this._namesKey = key;

    this._namesLayer.width = Math.round(this._gutter * this._pixelRatio);
    this._namesLayer.height = this._canvas.height;
    const ctx = this._scaledContext(this._namesLayer);
    ctx.font = FONT;
    ctx.textBaseline = "middle";
    ctx.fillStyle = palette.muted;
    const rowsPerName = Math.ceil(FONT_SIZE / this._rowHeight);
    [...this._rowY].forEach(([id, y], row) => {
      if (row % rowsPerName === 0) ctx.fillText(fitToGutter(id, this._gutter), 8, y);
    });
    return this._namesLayer;
  }

  /**
   * @param {CanvasRenderingContext2D} ctx
   * @param {Palette} palette
   */
  _drawTicks(ctx, palette) {
    const top = this._height - AXIS_HEIGHT;
    ctx.fillStyle = palette.muted;
    ctx.textAlign = "center";
    for (const { time, text } of this._window.ticks(this._width - this._gutter)) {
      const x = this._screenX(time);
      const tick = { x1: x, y1: top, x2: x, y2: top + 4 };
      strokeLines(ctx, [tick], { colour: palette.line, width: 1 });
      const halfWidth = text.length * 3;
      const fits = x - halfWidth > this._gutter - 30 && x + halfWidth < this._width - 2;
      if (fits) ctx.fillText(text, x, this._height - 8);
    }
  }

  /**
   * Draw the cursor, and dim what lies after it.
   * @param {CanvasRenderingContext2D} ctx
   * @param {Palette} palette
   */
  _drawCursor(ctx, palette) {
    const x = this._screenX(this._window.cursor);
    const bottom = this._height - AXIS_HEIGHT;
    ctx.globalAlpha = 0.62;
    ctx.fillStyle = palette.panel;
    ctx.fillRect(x, 0, this._width - x, bottom);
    ctx.globalAlpha = 1;
    const line = { x1: x, y1: 2, x2: x, y2: bottom + 2 };
    strokeLines(ctx, [line], { colour: palette.text, width: 1.6 });
  }

  /* --- The pointer --- */

  /** A click on a message selects it. A click or a drag anywhere else moves the cursor. */
  _listenToPointer() {
    const canvas = this._canvas;
    let isDragging = false;
    canvas.addEventListener("pointerdown", (event) => {
      if (event.button !== 0) return;
      const point = pointerWithin(canvas, event);
      const send = this._messageAt(point);
      if (send !== null) {
        this._handlers.select({ type: "message", id: send });
        return;
      }
      isDragging = true;
      canvas.setPointerCapture(event.pointerId);
      this._handlers.seek(this._timeAt(point.x));
    });
    canvas.addEventListener("pointermove", (event) => {
      const point = pointerWithin(canvas, event);
      if (isDragging) {
        const x = clamp(point.x, this._gutter, this._width - RIGHT_MARGIN);
        this._handlers.seek(this._timeAt(x));
        return;
      }
      const send = this._messageAt(point);
      if (send !== null) this._fillTooltip(send, point);
      this._setHovered(send);
    });
    for (const type of ["pointerup", "pointercancel"]) {
      canvas.addEventListener(type, () => {
        isDragging = false;
      });
    }
    canvas.addEventListener("pointerleave", () => this._setHovered(null));
  }

  /**
   * Return the send of the message that is closest to a point, or null if none is close.
   * @param {Point} point On the visible canvas.
   */
  _messageAt({ x, y }) {
    if (!this._window.seconds) return null; // Nothing has been drawn yet.
    const time = this._timeAt(x);
    const tolerance = PICK_DISTANCE / this._pixelsPerSecond;
    const pointOnLayer = { x: x + this._scrollOffset, y };

    let closestSend = null;
    let closestDistance = PICK_DISTANCE;
    for (const line of messageLines(this._geometry(), time - tolerance, time + tolerance)) {
      const distance = distanceToSegment(pointOnLayer, line);
      if (distance < closestDistance) {
        closestSend = line.seq;
        closestDistance = distance;
      }
    }
    return closestSend;
  }

  /** @param {number | null} send */
  _setHovered(send) {
    this._canvas.style.cursor = send === null ? "col-resize" : "pointer";
    this._tooltip.hidden = send === null;
    if (send === this._hovered) return;
    this._hovered = send;
    this._handlers.refresh();
  }

  /**
   * Describe a message in the tooltip, and place that beside the pointer.
   * @param {number} send
   * @param {Point} pointer
   */
  _fillTooltip(send, { x, y }) {
    const trace = this._trace;
    const fields = messageFields(trace.data[send])
      .map(([name, value]) => `${name}=${excerpt(value, 40)}`)
      .join("  ");
    setChildren(
      this._tooltip,
      html("b", {}, trace.name(send)),
      ` ${trace.node[send]} → ${trace.peer[send]} `,
      html("div", {}, truncate(fields, 160)),
    );

    const { style } = this._tooltip;
    const isAbovePointer = y > this._height / 2;
    style.left = `${Math.min(x + 12, Math.max(0, this._width - TOOLTIP_WIDTH))}px`;
    style.top = isAbovePointer ? "" : `${y + 14}px`;
    style.bottom = isAbovePointer ? `${this._height - y + 10}px` : "";
  }
}

/**
 * Return a row's height in pixels. It shrinks with their number, so that the diagram stays compact.
 * @param {number} rowCount
 */
function preferredRowHeight(rowCount) {
  if (rowCount <= 7) return 25;
  if (rowCount <= 16) return 15;
  if (rowCount <= 30) return 8;
  return 5;
}

/**
 * Choose the event whose causes are shown. It is the send of the selected message, unless the
 * cursor's step begins with that message. Otherwise it is the first node event of that step.
 * @param {Trace} trace
 * @param {Scene} scene
 * @param {number | null} selectedMessage
 * @returns {number | null}
 */
function focusedEvent(trace, { step: [from, to] }, selectedMessage) {
  if (selectedMessage !== null) {
    const isAtCursor = to > from &&
      (from === selectedMessage || trace.match[from] === selectedMessage);
    if (!isAtCursor) return trace.kind[selectedMessage] === "send" ? selectedMessage : null;
  }
  for (let seq = from; seq < to; seq += 1) {
    if (isNodeEvent(trace, seq)) return seq;
  }
  return null;
}

/**
 * Describe an event, the sizes of its past and future, and its vector clock.
 * @param {Trace} trace
 * @param {LightCone} cone
 */
function describeCone(trace, { seq, counts, clock }) {
  const node = trace.node[seq];
  let event = describeEvent(trace, seq);
  if (!event.startsWith(node)) event = `${node} ${event}`;

  const ids = [...trace.nodes, ...trace.clients].filter((id) => clock.has(id));
  const entries = ids.slice(0, MAX_CLOCK_ENTRIES).map((id) => `${id} ${clock.get(id)}`);
  if (ids.length > MAX_CLOCK_ENTRIES) entries.push(`and ${ids.length - MAX_CLOCK_ENTRIES} more`);

  const facts = [
    `■ ${plural(counts.past, "event")} in its past`,
    `◆ ${counts.future} in its future`,
    `○ ${counts.concurrent} concurrent`,
    `vector clock: ${entries.join(", ")}`,
  ];
  return [html("b", {}, event), ` · ${facts.join(" · ")}`];
}

/**
 * @param {Point} point
 * @param {Line} segment
 */
function distanceToSegment({ x, y }, { x1, y1, x2, y2 }) {
  const dx = x2 - x1;
  const dy = y2 - y1;
  const projection = ((x - x1) * dx + (y - y1) * dy) / (dx ** 2 + dy ** 2 || 1);
  const fraction = clamp(projection, 0, 1);
  return Math.hypot(x - x1 - fraction * dx, y - y1 - fraction * dy);
}
