/* Strip charts: small charts over the time of the whole run, with the cursor on them. */
import { ticks } from "./axis.js";
import { html, setAttribute, setChildren, setText, svg } from "../base/dom.js";

/** @import { Trace } from "../data/trace.js" */

/* Sizes in pixels. */
const DEFAULT_WIDTH = 300;
const MIN_WIDTH = 60;
const MIN_TABLE_STRIP_WIDTH = 90;
const TICK_SPACING = 76;
/** A tick that is closer to the right edge has no room for its label. */
const TICK_LABEL_WIDTH = 30;
/** A value above zero is raised by this much if it would otherwise look like zero. */
const MIN_VISIBLE_HEIGHT = 1.5;
/** Symbols snap to a grid of this size, which limits their number. */
const SYMBOL_GRID_PIXELS = 3;
/** The widths of a table below which it gets narrower columns, or stacks the name and the value. */
const MEDIUM_TABLE_WIDTH = 820;
const NARROW_TABLE_WIDTH = 520;

/**
 * @typedef {object} Shape
 * @property {string} kind Its CSS classes.
 * @property {string} d Its SVG path.
 */

/**
 * Return the time at the right edge of a strip. It is never zero, so one can divide by it.
 * @param {Trace} trace
 */
function endTime(trace) {
  return Math.max(trace.now, 1e-6);
}

/** One chart. Its shapes are kept until they change, so most frames only move the cursor. */
export class Strip {
  width = 0;
  _endTime = 1;
  /** Identifies the shapes that are drawn. */
  _shapesKey = "";

  /**
   * @param {object} options
   * @param {number} options.height In pixels.
   * @param {(time: number) => void} options.onseek Receives the time under a click.
   */
  constructor({ height, onseek }) {
    this.height = height;
    this._shapes = svg("g");
    this._futureVeil = svg("rect", { class: "lk-veil", y: 0, height });
    this._cursor = svg("line", { class: "lk-cursor", y1: 0, y2: height });
    this.element = svg(
      "svg",
      { class: "lk-strip", height, role: "img" },
      this._shapes,
      this._futureVeil,
      this._cursor,
    );
    this.element.addEventListener("click", (event) => {
      const { left, width } = this.element.getBoundingClientRect();
      onseek(((event.clientX - left) / width) * this._endTime);
    });
    this.resize(DEFAULT_WIDTH);
  }

  /** @param {number} width */
  resize(width) {
    this.width = Math.max(MIN_WIDTH, Math.round(width));
    setAttribute(this.element, "width", this.width);
    setAttribute(this.element, "viewBox", `0 0 ${this.width} ${this.height}`);
  }

  /** @param {number} time */
  x(time) {
    return (time / this._endTime) * this.width;
  }

  /**
   * @param {number} value
   * @param {number} maxValue The value at the top of the strip.
   */
  y(value, maxValue) {
    return this.height - 1 - (value / (maxValue || 1)) * (this.height - 3);
  }

  /**
   * @param {Trace} trace
   * @param {number} time The cursor's time.
   * @param {object} content
   * @param {() => Shape[]} content.shapes Called only if the trace, the width or `key` has changed.
   * @param {string} [content.key] Identifies whatever else the shapes depend on.
   * @param {string} content.label A description for screen readers.
   */
  draw(trace, time, { shapes, key = "", label }) {
    const shapesKey = `${trace.length} ${trace.now} ${this.width} ${key}`;
    if (shapesKey !== this._shapesKey) {
      this._shapesKey = shapesKey;
      this._endTime = endTime(trace);
      const visibleShapes = shapes().filter(({ d }) => d);
      setChildren(
        this._shapes,
        visibleShapes.map(({ kind, d }) => svg("path", { class: kind, d })),
      );
    }

    const x = Math.min(this.width - 0.8, this.x(time)).toFixed(1);
    setAttribute(this._cursor, "x1", x);
    setAttribute(this._cursor, "x2", x);
    setAttribute(this._futureVeil, "x", x);
    setAttribute(this._futureVeil, "width", Math.max(0, this.width - Number(x)).toFixed(1));
    setAttribute(this.element, "aria-label", label);
  }

  /**
   * Return the path of the area under a step function.
   * @param {number[]} values One for each time bin.
   * @param {number} binSeconds
   * @param {number} maxValue The value at the top of the strip.
   */
  areaPath(values, binSeconds, maxValue) {
    if (!values.length) return "";
    let path = `M0 ${this.height}`;
    let previousLevel = "";
    values.forEach((value, i) => {
      let y = this.y(value, maxValue);
      if (value > 0 && y > this.height - 1 - MIN_VISIBLE_HEIGHT) y -= MIN_VISIBLE_HEIGHT;
      const level = y.toFixed(1);
      if (level === previousLevel) return;
      if (i > 0) path += `H${this.x(i * binSeconds).toFixed(1)}`;
      path += `V${level}`;
      previousLevel = level;
    });
    const right = Math.min(this.width, this.x(values.length * binSeconds));
    return `${path}H${right.toFixed(1)}V${this.height}Z`;
  }

  /**
   * Return a path with a symbol, such as a cross, at each of the given times.
   * @param {number[]} times
   * @param {(x: number) => string} symbolPath
   */
  symbolsPath(times, symbolPath) {
    const xs = new Set(
      times.map((time) => Math.round(this.x(time) / SYMBOL_GRID_PIXELS) * SYMBOL_GRID_PIXELS),
    );
    return [...xs].map(symbolPath).join("");
  }
}

/** The time axis below one or more strips. */
class StripAxis {
  element = html("div", { class: "lk-strip-axis", "aria-hidden": "true" });
  _drawnKey = "";

  /**
   * @param {Trace} trace
   * @param {number} width The width of the strips.
   */
  draw(trace, width) {
    const end = endTime(trace);
    const key = `${end} ${width}`;
    if (key === this._drawnKey) return;
    this._drawnKey = key;

    const labels = [];
    for (const { time, text } of ticks(0, end, width / TICK_SPACING)) {
      const x = (time / end) * width;
      if (x >= width - TICK_LABEL_WIDTH) break;
      labels.push(html("span", { style: `left:${x.toFixed(0)}px` }, text));
    }
    setChildren(this.element, labels);
  }
}

/**
 * @typedef {object} StripRow
 * @property {HTMLElement} element
 * @property {HTMLElement} name The cell that says what the row is about.
 * @property {HTMLElement} value The cell for the value at the cursor.
 * @property {Strip} strip
 */

/** A table whose rows have a name, a value and a strip, above a common time axis. */
export class StripTable {
  /** @type {Map<string, StripRow>} */
  rows = new Map();
  _axis = new StripAxis();
  _body = html("div", { class: "lk-strips-body" });
  _stripWidth = DEFAULT_WIDTH;

  /**
   * @param {object} options
   * @param {string} options.label The table's name for screen readers.
   * @param {(time: number) => void} options.onseek
   * @param {(key: string) => void} [options.onname] If given, the names are buttons.
   */
  constructor({ label, onseek, onname }) {
    this._onseek = onseek;
    this._onname = onname;
    this.element = html(
      "div",
      { class: "lk-strips", tabindex: 0, role: "region", "aria-label": label },
      this._body,
      this._axis.element,
    );
  }

  /** @param {number} width */
  resize(width) {
    const { name, value, gaps } = columnWidths(width);
    this._stripWidth = Math.max(MIN_TABLE_STRIP_WIDTH, width - name - value - gaps);
    this.element.classList.toggle("lk-strips-narrow", width < NARROW_TABLE_WIDTH);
    this.element.style.setProperty("--lk-name", `${name}px`);
    this.element.style.setProperty("--lk-words", `${value}px`);
    for (const { strip } of this.rows.values()) strip.resize(this._stripWidth);
  }

  /**
   * Show exactly the rows with these keys, in this order. Existing rows are reused.
   * @param {string[]} keys
   * @param {number} stripHeight In pixels.
   */
  setRows(keys, stripHeight) {
    for (const [key, row] of this.rows) {
      if (keys.includes(key) && row.strip.height === stripHeight) continue;
      row.element.remove();
      this.rows.delete(key);
    }
    keys.forEach((key, i) => {
      if (!this.rows.has(key)) this.rows.set(key, this._createRow(key, stripHeight));
      const { element } = this.rows.get(key);
      const occupant = this._body.children[i] ?? null;
      if (occupant !== element) this._body.insertBefore(element, occupant);
    });
  }

  /** @param {Trace} trace */
  drawAxis(trace) {
    this._axis.draw(trace, this._stripWidth);
  }

  /**
   * @param {string} key
   * @param {number} height
   * @returns {StripRow}
   */
  _createRow(key, height) {
    const strip = new Strip({ height, onseek: this._onseek });
    strip.resize(this._stripWidth);
    const name = this._onname
      ? html("button", { type: "button", class: "lk-line-name", onclick: () => this._onname(key) })
      : html("div", { class: "lk-line-name" });
    const value = html("div", { class: "lk-line-words" });
    const element = html("div", { class: "lk-line", "data-line": key }, name, value, strip.element);
    return { element, name, value, strip };
  }
}

/**
 * Return the pixels that a table needs besides its strips.
 * @param {number} tableWidth
 */
function columnWidths(tableWidth) {
  if (tableWidth < NARROW_TABLE_WIDTH) return { name: 138, value: 0, gaps: 30 };
  if (tableWidth < MEDIUM_TABLE_WIDTH) return { name: 136, value: 176, gaps: 40 };
  return { name: 160, value: 230, gaps: 40 };
}

/**
 * Show a name and a subtitle in the first cell of a row.
 * @param {StripRow} row
 * @param {string} name
 * @param {string} subtitle
 */
export function setRowName(row, name, subtitle) {
  const cell = row.name;
  if (cell.children.length !== 2) setChildren(cell, html("b"), html("small"));
  setText(cell.children[0], name);
  setText(cell.children[1], subtitle);
  setAttribute(cell, "title", subtitle ? `${name}: ${subtitle}` : name);
}
