/* A table of every node's public attributes, in which recent changes are highlighted. */
import { classes, html, setAttribute, setChildren, setText } from "../base/dom.js";
import { clamp } from "../base/numbers.js";
import { brief, repr } from "../base/words.js";

/** @import { Trace } from "../data/trace.js" */
/** @import { Emphasis, Handlers, Scene, SceneNode, Value, View } from "../types.d.ts" */

const MAX_COLUMNS = 12;
/** In a larger cluster, only the nodes around the scroll position have a row. */
const MAX_ROWS = 60;
/** In such a cluster, this many of the rows lie above the scroll position. */
const ROWS_ABOVE_VIEWPORT = 20;
/** The rows are replaced only after scrolling by this many. */
const SCROLL_STEP_ROWS = 10;
const DEFAULT_ROW_HEIGHT = 26;

/** @type {View} */
export const tableView = {
  name: "table",
  title: "Every variable",
  buttonOrder: 2,
  bare: true,
  usesLegend: true,
  whyEmpty: () => null,
  create: (trace, handlers) => new StateTable(trace, handlers),
};

class StateTable {
  _headRow = html("tr");
  _body = html("tbody");
  /** @type {Map<string, HTMLTableRowElement>} */
  _rows = new Map();
  /** Identifies the attributes for which the rows have cells. */
  _columnsKey = "";
  /** @type {number | null} In a large cluster, the index of the first node that has a row. */
  _firstIndex = null;
  /** Reading the scroll position forces a layout of the page, so it is read only after a scroll. */
  _hasScrolled = true;

  /**
   * @param {Trace} trace
   * @param {Handlers} handlers
   */
  constructor(trace, handlers) {
    this._trace = trace;
    this._handlers = handlers;
    this._setRows(trace.nodes.slice(0, MAX_ROWS));
    this.element = html("div", {
      class: "lk-table lk-panel",
      tabindex: 0,
      role: "region",
      "aria-label": "State of every node",
    }, html("table", {}, html("thead", {}, this._headRow), this._body));

    if (trace.nodes.length > MAX_ROWS) {
      const onscroll = () => {
        this._hasScrolled = true;
        handlers.refresh();
      };
      this.element.addEventListener("scroll", onscroll, { passive: true });
    }
  }

  /**
   * @param {Scene} scene
   * @param {Emphasis} emphasis
   */
  draw(scene, { selected }) {
    if (this._trace.nodes.length > MAX_ROWS && this._hasScrolled) this._followScrollPosition();
    const names = this._columnNames();
    this._setColumns(names);

    for (const node of scene.nodes) {
      const row = this._rows.get(node.id);
      if (!row) continue;
      const isSelected = selected?.type === "node" && selected.id === node.id;
      setAttribute(row, "class", classes(`lk-row-${node.look}`, isSelected && "lk-selected"));
      names.forEach((name, i) => {
        const cell = row.cells[i + 1];
        if (name === "role") drawStatus(cell, node);
        else drawValue(cell, node.attributes[name]);
        setAttribute(cell, "class", node.changed.has(name) ? "lk-changed" : "");
      });
    }
  }

  /**
   * Give exactly these nodes a row.
   * @param {string[]} ids
   */
  _setRows(ids) {
    const rows = new Map();
    for (const id of ids) {
      const onclick = () => this._handlers.select({ type: "node", id });
      const existingRow = this._rows.get(id);
      rows.set(id, existingRow ?? html("tr", { onclick }, html("th", { scope: "row" }, id)));
    }
    this._rows = rows;
    this._columnsKey = "";
    setChildren(this._body, [...rows.values()]);
  }

  /** Give rows to the nodes that may be in sight, and fill the space of the others with spacers. */
  _followScrollPosition() {
    this._hasScrolled = false;
    const { nodes } = this._trace;
    const [anyRow] = this._rows.values();
    const rowHeight = anyRow.offsetHeight || DEFAULT_ROW_HEIGHT;
    const scrollSteps = Math.floor(this.element.scrollTop / rowHeight / SCROLL_STEP_ROWS);
    const firstRow = clamp(
      scrollSteps * SCROLL_STEP_ROWS - ROWS_ABOVE_VIEWPORT,
      0,
      nodes.length - MAX_ROWS,
    );
    if (firstRow === this._firstIndex) return;
    this._firstIndex = firstRow;

    this._setRows(nodes.slice(firstRow, firstRow + MAX_ROWS));
    if (firstRow > 0) this._body.prepend(spacer(firstRow * rowHeight));
    this._body.append(spacer((nodes.length - MAX_ROWS - firstRow) * rowHeight));
  }

  /** Return the attributes to show: the role, the term, and then in order of appearance. */
  _columnNames() {
    const { attributes } = this._trace;
    const leadingNames = attributes.includes("term") ? ["role", "term"] : ["role"];
    const otherNames = attributes.filter((name) => !leadingNames.includes(name));
    return [...leadingNames, ...otherNames].slice(0, MAX_COLUMNS);
  }

  /** @param {string[]} names */
  _setColumns(names) {
    const key = names.join("\n");
    if (key === this._columnsKey) return;
    this._columnsKey = key;

    const headings = ["node", ...names].map((name) =>
      html("th", { scope: "col", title: name }, this._heading(name))
    );
    setChildren(this._headRow, headings);
    for (const row of this._rows.values()) {
      setChildren(row, row.cells[0], names.map(() => html("td")));
    }
  }

  /** @param {string} name */
  _heading(name) {
    if (name === "role" && !this._trace.attributes.includes("role")) return "status";
    return name.replaceAll("_", " ");
  }
}

/** @param {number} height In pixels. */
function spacer(height) {
  const cell = html("td", { colspan: MAX_COLUMNS + 1, style: `height:${height}px` });
  return html("tr", { class: "lk-spare", "aria-hidden": "true" }, cell);
}

/**
 * @param {HTMLElement} cell
 * @param {Value} value
 */
function drawValue(cell, value) {
  const text = brief(value);
  if (cell.textContent === text) return;
  cell.textContent = text;
  cell.title = value == null ? "" : repr(value);
}

/**
 * @param {HTMLElement} cell
 * @param {SceneNode} node
 */
function drawStatus(cell, node) {
  if (!cell.firstChild) cell.append(html("i"), html("span"));
  const [dot, label] = cell.children;
  setAttribute(dot, "class", `lk-dot lk-dot-${node.look}`);
  setText(label, statusOf(node));
}

/** @param {SceneNode} node */
function statusOf({ look, error, paused, role }) {
  if (look === "new") return "not started";
  if (look === "down") return error ? "error" : "crashed";
  if (paused) return "paused";
  return role ?? "up";
}
