/*
 * The blocks below a node, which show one of its attributes: log entries, a queue or registers.
 * The director chooses the attribute; see Carry in types.d.ts.
 */
import { setAttribute, svg } from "./dom.js";
import { commandOf, entriesOf, NO_COMMAND } from "./entries.js";
import { brief, clip, textWidth } from "./words.js";

/** @import { Carry, SceneNode, Value, Values } from "./types.d.ts" */

// Blocks with text, in pixels.
const BLOCK_HEIGHT = 21;
const MIN_BLOCK_WIDTH = 16;
const BLOCK_PADDING = 10;
const BLOCK_GAP = 3;
const LETTER_WIDTH = 6.1;
/** The room kept free for a block such as "+12", which counts the omitted ones. */
const OVERFLOW_BLOCK_WIDTH = 28;

// Blocks without text, in pixels.
const SQUARE_SIZE = 12;
const SQUARE_PITCH = 14;
/** The width of the number that follows the squares if not all of them fit. */
const COUNT_WIDTH = 16;

/** A queue's length is capped, because the number after its squares has room for two digits. */
const MAX_QUEUE_LENGTH = 99;

// The CSS classes of blocks.
const SETTLED_STYLE = "lk-block-sure";
const TENTATIVE_STYLE = "lk-block-open";
const JUST_CHANGED_STYLE = "lk-block-new";
const OVERFLOW_STYLE = "lk-block-more";

/** @typedef {{text: string, style: string}} Block `style` is one of the classes above. */

/**
 * Return whether a node is drawn filled: its attribute equals or contains `carry.has`, or, if there
 * is no such value, is not empty.
 * @param {Values} attributes
 * @param {Carry} carry Of the kind "fill".
 */
export function isFilled(attributes, { of, has }) {
  const value = attributes[String(of)];
  if (has === undefined) return sizeOf(value) > 0;
  if (Array.isArray(value)) {
    return value.some((item) => JSON.stringify(item) === JSON.stringify(has));
  }
  if (value !== null && typeof value === "object") return has in value;
  return value === has;
}

/**
 * Return how many items a value stands for: a number's own value, or a collection's size.
 * @param {Value} value
 */
function sizeOf(value) {
  if (typeof value === "number") return value;
  if (!value) return 0;
  return typeof value === "object" ? Object.keys(value).length : 1;
}

/**
 * @param {SceneNode} node
 * @param {Carry | undefined} carry
 * @returns {Block[]}
 */
function blocksOf(node, carry) {
  if (!carry || carry.kind === "fill" || carry.kind === "text") return [];
  // A crashed node shows what its disk has kept.
  const state = node.up ? node.attributes : node.record.disk;
  const value = state[String(carry.of)];

  if (carry.keys) {
    return Object.keys(value ?? {}).map((key) => ({ text: key, style: SETTLED_STYLE }));
  }
  if (carry.kind === "cells") {
    // An attribute that is drawn alone is left out while it is None. One from a list is not.
    if (typeof carry.of === "string" && value === null) return [];
    return cellBlocks(state, carry, node.changed);
  }
  if (carry.kind === "log") return logBlocks(state, carry);
  const length = Math.min(MAX_QUEUE_LENGTH, sizeOf(value));
  return Array.from({ length }, () => ({ text: "", style: SETTLED_STYLE }));
}

/**
 * Return a block such as "x = 3" for each value, and one such as "y?" for each undecided key.
 * @param {Values} state
 * @param {Carry} carry
 * @param {Set<string>} changedAttributes The attributes that have just changed.
 * @returns {Block[]}
 */
function cellBlocks(state, carry, changedAttributes) {
  const blocks = [carry.of].flat().flatMap((name) => {
    const style = changedAttributes.has(name) ? JUST_CHANGED_STYLE : SETTLED_STYLE;
    return cellTexts(name, state[name]).map((text) => ({ text, style }));
  });

  const undecidedKeys = state[carry.open] ?? [];
  for (const key of Array.isArray(undecidedKeys) ? undecidedKeys : Object.keys(undecidedKeys)) {
    blocks.push({ text: `${brief(key, 9)}?`, style: TENTATIVE_STYLE });
  }
  return blocks;
}

/**
 * Return one text for a plain value or a message, and one per item for a list or a dictionary.
 * @param {string} name
 * @param {Value} value
 */
function cellTexts(name, value) {
  if (value === undefined) return [];
  if (value === null || typeof value !== "object" || value.$) return [cellText(name, value)];
  if (Array.isArray(value)) return value.map((item, i) => cellText(`${name}[${i}]`, item));
  return Object.entries(value).map(([key, item]) => cellText(key, item));
}

/**
 * @param {string} label
 * @param {Value} value
 */
function cellText(label, value) {
  // The trace records an arbitrary object only by its class, as in "<Store>".
  const isOpaque = typeof value === "string" && /^<\w+>$/.test(value);
  return isOpaque ? label : `${label} = ${brief(value, 12)}`;
}

/**
 * @param {Values} state
 * @param {Carry} carry
 * @returns {Block[]}
 */
function logBlocks(state, carry) {
  const discardedCount = state[carry.discarded] ?? 0;
  const committedCount = carry.upto === undefined ? Infinity : state[carry.upto] ?? 0;
  const blocks = entriesOf(state[String(carry.of)]).map((entry, i) => ({
    text: clip(commandOf(entry), 9),
    style: discardedCount + i < committedCount ? SETTLED_STYLE : TENTATIVE_STYLE,
  }));
  // A new leader's first entry often has no command.
  return blocks.filter(({ text }) => text !== NO_COMMAND);
}

export class CarryShape {
  element = svg("g", { class: "lk-carry" });
  _drawnKey = "";

  /**
   * @param {SceneNode} node
   * @param {Carry | undefined} carry
   * @param {object} area
   * @param {number} area.top In pixels below the node's centre.
   * @param {number} area.width
   * @param {number} area.height
   * @param {boolean} area.isSmall Whether the node is too small for blocks with text.
   */
  draw(node, carry, { top, width, height, isSmall }) {
    const blocks = blocksOf(node, carry);
    const blockKeys = blocks.map(({ text, style }) => text + style);
    const key = `${top} ${width} ${height} ${isSmall} ${blockKeys}`;
    if (key === this._drawnKey) return;
    this._drawnKey = key;

    setAttribute(this.element, "transform", `translate(0 ${top.toFixed(1)})`);
    if (isSmall || carry?.kind === "queue") {
      this.element.replaceChildren(...drawSquares(blocks, width));
      return;
    }
    const rowsThatFit = Math.floor((height + BLOCK_GAP) / (BLOCK_HEIGHT + BLOCK_GAP));
    const maxRows = carry?.kind === "cells" ? Math.max(1, rowsThatFit) : 1;
    this.element.replaceChildren(...wrapIntoRows(blocks, width, maxRows).flatMap(drawRow));
  }
}

/** @param {Block} block */
function blockWidth({ text }) {
  return Math.max(MIN_BLOCK_WIDTH, textWidth(text) * LETTER_WIDTH + BLOCK_PADDING);
}

/**
 * Return the width of a row, with a gap after each block.
 * @param {Block[]} row
 */
function rowWidth(row) {
  return row.reduceRight((width, block) => width + blockWidth(block) + BLOCK_GAP, 0);
}

/**
 * Fill rows with blocks, starting from the last block and the bottom row. The earliest blocks may
 * not fit; they are then replaced by one block that counts them.
 * @param {Block[]} blocks
 * @param {number} width
 * @param {number} maxRows
 * @returns {Block[][]} The rows from top to bottom.
 */
function wrapIntoRows(blocks, width, maxRows) {
  /** @type {Block[][]} */
  const rows = [[]];
  for (let remainingCount = blocks.length; remainingCount > 0; remainingCount -= 1) {
    const block = blocks[remainingCount - 1];
    const [topRow] = rows;
    const isLastRow = rows.length === maxRows;
    const reservedWidth = isLastRow && remainingCount > 1 ? OVERFLOW_BLOCK_WIDTH : 0;

    if (!topRow.length || rowWidth([block, ...topRow]) + reservedWidth <= width) {
      topRow.unshift(block);
    } else if (!isLastRow) {
      rows.unshift([block]);
    } else {
      topRow.unshift({ text: `+${remainingCount}`, style: OVERFLOW_STYLE });
      break;
    }
  }
  return rows;
}

/**
 * Create the elements of a row of blocks, centred below the node.
 * @param {Block[]} row
 * @param {number} rowIndex
 */
function drawRow(row, rowIndex) {
  const y = rowIndex * (BLOCK_HEIGHT + BLOCK_GAP);
  let x = -(rowWidth(row) - BLOCK_GAP) / 2;
  const elements = [];
  for (const block of row) {
    const width = blockWidth(block);
    elements.push(svg(
      "g",
      { class: `lk-block ${block.style}`, transform: `translate(${x.toFixed(1)} ${y})` },
      svg("rect", { width: width.toFixed(1), height: BLOCK_HEIGHT, rx: 4 }),
      svg("text", { x: (width / 2).toFixed(1), y: BLOCK_HEIGHT / 2, dy: "0.35em" }, block.text),
    ));
    x += width + BLOCK_GAP;
  }
  return elements;
}

/**
 * Create squares for the last blocks that fit, followed by the total if some do not.
 * @param {Block[]} blocks
 * @param {number} width
 */
function drawSquares(blocks, width) {
  const maxSquares = Math.max(1, Math.floor((width - COUNT_WIDTH - 2) / SQUARE_PITCH));
  const visibleBlocks = blocks.slice(-maxSquares);
  const showsCount = blocks.length > maxSquares;
  const squaresWidth = visibleBlocks.length * SQUARE_PITCH;
  const left = -(squaresWidth + (showsCount ? COUNT_WIDTH : 0)) / 2;

  /** @type {SVGElement[]} */
  const elements = visibleBlocks.map(({ style }, i) => {
    const x = (left + i * SQUARE_PITCH).toFixed(1);
    return svg("rect", {
      class: `lk-block ${style}`,
      x,
      width: SQUARE_SIZE,
      height: SQUARE_SIZE,
      rx: 2,
    });
  });
  if (showsCount) {
    const position = { x: left + squaresWidth + COUNT_WIDTH / 2, y: SQUARE_SIZE / 2 };
    elements.push(svg("text", { class: "lk-count", ...position, dy: "0.35em" }, blocks.length));
  }
  return elements;
}
