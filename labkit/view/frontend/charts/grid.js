/*
 * A table with a row for each node and a column for each item of a sequence, such as log entries.
 * It shows as many columns around the cursor as fit, with buttons to page to the others. Its cells
 * are updated in place.
 */
import { classes, html, setAttribute, setText } from "../base/dom.js";
import { clamp } from "../base/numbers.js";

/** @import { Direction } from "../types.d.ts" */

// Sizes in pixels.
/** The column of node names and the margins around the table, together. */
const RESERVED_WIDTH = 126;
const COLUMN_GAP = 3;
/** A narrower column is drawn in a condensed style. */
const NARROW_COLUMN_WIDTH = 40;

const MIN_COLUMNS = 2;
/** A table with more rows than this is drawn with compact rows. */
const MAX_SPACIOUS_ROWS = 12;
/** The cursor's column stands at about this fraction of the table's width. */
const CURSOR_ANCHOR = 0.75;

/**
 * @typedef {object} Cell
 * @property {string} text
 * @property {string} [sign] A symbol before the text.
 * @property {string} [kind] CSS classes, whose names begin with "lk-is-".
 * @property {string} [title] The tooltip.
 * @property {boolean} [clickable] Whether a click calls `onpick`.
 */

/**
 * @typedef {object} Row
 * @property {string} id The node.
 * @property {string} [subtitle] A few words below its name.
 * @property {string} [kind] CSS classes.
 */

export class Grid {
  /** The available width. The default applies until `resize` is called. */
  _width = 600;
  /** How many columns are shown at once. */
  _pageSize = 6;
  /** How many columns the reader has paged away from the cursor. */
  _pageOffset = 0;
  /** @type {number | null} */
  _cursorColumn = null;
  _hasEarlierColumns = false;
  _hasLaterColumns = false;

  /**
   * @param {object} options
   * @param {string} options.label The table's name for screen readers.
   * @param {string} options.corner The text of the top left cell.
   * @param {number} options.columnWidth In pixels.
   * @param {(id: string) => void} options.onrow A node's name was clicked.
   * @param {(row: number, column: number) => void} options.onpick A cell was clicked. Columns
   *   are counted from the first one shown.
   * @param {() => void} options.onpage The reader has paged, so the table must be drawn again.
   */
  constructor({ label, corner, columnWidth, onrow, onpick, onpage }) {
    this.defaultColumnWidth = columnWidth;
    this.onrow = onrow;
    this.onpage = onpage;

    this.earlierButton = this._createPageButton(-1);
    this.laterButton = this._createPageButton(1);
    this.pager = html("div", { class: "lk-grid-bar" }, this.earlierButton, this.laterButton);

    this.headRow = html("tr", {}, html("th", { scope: "col", class: "lk-corner" }, corner));
    this.body = html("tbody");
    this.table = html(
      "div",
      { class: "lk-grid", tabindex: 0, role: "region", "aria-label": label },
      html("table", {}, html("thead", {}, this.headRow), this.body),
    );
    this.table.addEventListener("click", (event) => {
      const content = /** @type {Element} */ (event.target).closest(".lk-goes");
      if (!content) return;
      const cell = /** @type {HTMLTableCellElement} */ (content.parentElement);
      onpick([...this.body.rows].indexOf(cell.closest("tr")), cell.cellIndex - 1);
    });
    this.element = html("div", { class: "lk-grid-holder" }, this.pager, this.table);
  }

  /** @param {number} width */
  resize(width) {
    this._width = width;
    this.setColumnWidth(this.defaultColumnWidth);
  }

  /** @param {number} columnWidth In pixels. */
  columnsThatFit(columnWidth) {
    const count = Math.floor((this._width - RESERVED_WIDTH) / (columnWidth + COLUMN_GAP));
    return Math.max(MIN_COLUMNS, count);
  }

  /** @param {number} columnWidth In pixels. */
  setColumnWidth(columnWidth) {
    this._pageSize = this.columnsThatFit(columnWidth);
    this.table.style.setProperty("--lk-wide", `${columnWidth}px`);
    this.table.classList.toggle("lk-narrow", columnWidth < NARROW_COLUMN_WIDTH);
  }

  /**
   * Choose the columns to show: those around the cursor, shifted by any paging since it moved.
   * @param {number} columnCount
   * @param {number} cursorColumn
   * @returns {[number, number]} The first column, and one past the last.
   */
  visibleRange(columnCount, cursorColumn) {
    if (cursorColumn !== this._cursorColumn) this._pageOffset = 0;
    this._cursorColumn = cursorColumn;

    const columnsBeforeCursor = Math.floor(this._pageSize * CURSOR_ANCHOR) - 1;
    const lastPageStart = Math.max(0, columnCount - this._pageSize);
    const first = clamp(cursorColumn - columnsBeforeCursor + this._pageOffset, 0, lastPageStart);
    const end = Math.min(columnCount, first + this._pageSize);
    this._hasEarlierColumns = first > 0;
    this._hasLaterColumns = end < columnCount;
    return [first, end];
  }

  /**
   * @param {Row[]} rows
   * @param {string[]} headings One for each visible column.
   * @param {(row: number, column: number) => Cell | null} cellAt
   * @param {{before?: string, after?: string}} [omitted] The texts of the paging buttons, such as
   *   "3 earlier entries". A button without a text is hidden.
   */
  draw(rows, headings, cellAt, { before = "", after = "" } = {}) {
    this._setDimensions(rows.length, headings.length);
    this.table.classList.toggle("lk-dense", rows.length > MAX_SPACIOUS_ROWS);

    for (const [column, heading] of headings.entries()) {
      setText(cellContent(this.headRow, column).lastChild, heading);
    }
    for (const [rowIndex, row] of rows.entries()) {
      const tableRow = this.body.rows[rowIndex];
      drawRowHeader(tableRow, row);
      for (let column = 0; column < headings.length; column += 1) {
        const content = cellContent(tableRow, column);
        const cell = cellAt(rowIndex, column) ?? { text: "" };
        drawCell(content, cell);
      }
    }

    this.pager.hidden = !before && !after;
    this.earlierButton.hidden = !before;
    this.laterButton.hidden = !after;
    setText(this.earlierButton, `‹ ${before}`);
    setText(this.laterButton, `${after} ›`);
  }

  /** @param {Direction} direction */
  _createPageButton(direction) {
    const onclick = () => this._turnPage(direction);
    return html("button", { type: "button", class: "lk-button lk-tiny", onclick });
  }

  /** @param {Direction} direction */
  _turnPage(direction) {
    const hasMore = direction > 0 ? this._hasLaterColumns : this._hasEarlierColumns;
    if (!hasMore) return;
    this._pageOffset += direction * (this._pageSize - 1); // Two pages overlap by one column.
    this.onpage();
  }

  /**
   * Add or remove rows and cells.
   * @param {number} rowCount
   * @param {number} columnCount Not counting the column of names.
   */
  _setDimensions(rowCount, columnCount) {
    const { body, headRow } = this;
    while (body.rows.length > rowCount) body.lastChild.remove();
    while (body.rows.length < rowCount) body.append(this._createRow());

    for (const row of [headRow, ...body.rows]) {
      const createCell = row === headRow ? createHeadingCell : createBodyCell;
      while (row.cells.length > columnCount + 1) row.lastChild.remove();
      while (row.cells.length < columnCount + 1) row.append(createCell());
    }
  }

  _createRow() {
    const header = html("th", { scope: "row" }, html("span"), html("small"));
    header.addEventListener("click", () => this.onrow(header.dataset.row));
    return html("tr", {}, header);
  }
}

function createHeadingCell() {
  const content = html("div", { class: "lk-cell" }, html("span"));
  return html("th", { scope: "col" }, content);
}

function createBodyCell() {
  return html("td", {}, html("div", { class: "lk-cell" }, html("i"), html("span")));
}

/**
 * Return the element in a cell that holds its sign and its text.
 * @param {HTMLTableRowElement} row
 * @param {number} column Not counting the column of names.
 */
function cellContent(row, column) {
  return /** @type {HTMLElement} */ (row.cells[column + 1].firstChild);
}

/**
 * @param {HTMLTableRowElement} tableRow
 * @param {Row} row
 */
function drawRowHeader(tableRow, { id, subtitle, kind }) {
  const [header] = tableRow.cells;
  setAttribute(tableRow, "class", kind ?? "");
  setAttribute(header, "data-row", id);
  setAttribute(header, "title", subtitle ? `${id}: ${subtitle}` : id);
  setText(header.firstChild, id);
  setText(header.lastChild, subtitle ?? "");
}

/**
 * @param {HTMLElement} content
 * @param {Cell} cell
 */
function drawCell(content, { text, sign = "", kind, title = "", clickable }) {
  setAttribute(content, "class", classes("lk-cell", kind, clickable && "lk-goes"));
  setAttribute(content, "title", title);
  setText(content.firstChild, sign);
  setText(content.lastChild, text);
}
