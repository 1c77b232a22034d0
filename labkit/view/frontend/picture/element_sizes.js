/* How large an element is, given what it must be able to show and how much room it may take. */
import { measureText } from "../base/measure.js";

/** @import { Demand, ElementSize, Limits } from "../types.d.ts" */

// All lengths are in pixels. An element with a title is a card: a heading, and a body below it.
export const CARD_PADDING = 6;
export const HEADING_HEIGHT = 18;
const HEADING_GAP = 10;
export const FONT_SIZE = 12;
export const BOLD = 650;

/** What is written in place of records if there are none. */
export const NO_RECORDS = "none";
export const BLOCK_HEIGHT = 21;
export const BLOCK_GAP = 3;
const BLOCK_PADDING = 10;
const MIN_BLOCK_WIDTH = 22;
/** The width of a text such as "+12", which counts the records that are left out. */
export const OMISSION_WIDTH = 30;
/** The gap in a tally at which its quorum is marked. */
export const QUORUM_GAP = 8;
const MIN_SLOT_WIDTH = 6;

export const BAR_HEIGHT = 12;
const BAR_WIDTH = 150;
const CHART_WIDTH = 360;
const CHART_HEIGHT = 140;

/** The distances between the marks of a queue, the preferred one first. */
const QUEUE_PITCHES = [26, 22, 19, 16, 13, 10, 8, 6];
/** The shapes of smaller marks are hard to tell apart. */
const MIN_CLEAR_PITCH = 16;
export const KEY_HEIGHT = 19;
/** A narrower queue has no room for the key to its marks. */
const MIN_WIDTH_FOR_KEY = 226;

/** In a crowded picture, an element is one row of squares without text. */
export const SQUARE_SIZE = 11;
export const SQUARE_PITCH = 13;

// What a size fails to show is its `loss`, on the scale of the costs in arrangement.js.
/** Leaving out the n-th latest record costs this, divided by n squared. */
const RECORD_LOSS = 70;
/** An author gives a title to what an animation is about, so that counts this many times more. */
const TITLED_WEIGHT = 4;
const TEXT_LOSS = 60;
const LOSS_PER_PIXEL_OF_PITCH = 4;
const KEY_LOSS = 40;
/** A card sets records off more clearly than a single line does. */
const FLAT_LOSS = 8;

/**
 * @param {Demand} demand
 * @param {Limits} limits The result is wider than they allow if a single text is.
 * @returns {ElementSize}
 */
export function elementSize(demand, limits) {
  if (!limits.rows) return squaresSize(demand, limits);

  const canBeFlat = demand.kind === "records" && demand.title && !demand.isStacked;
  if (limits.isFlat && canBeFlat) return flatSize(demand, limits);

  const isCard = Boolean(demand.title) || demand.kind !== "records";
  const padding = isCard ? 2 * CARD_PADDING : 0;
  const body = BODY_SIZES[demand.kind](demand, { ...limits, width: limits.width - padding });
  if (!isCard) return body;

  const headingWidth = measureText(demand.title, FONT_SIZE, BOLD) +
    (body.widestNote ? HEADING_GAP + measureText(body.widestNote, FONT_SIZE, BOLD) : 0);
  return {
    ...body,
    isCard,
    width: Math.max(body.width, headingWidth) + padding,
    height: body.height + HEADING_HEIGHT + padding,
  };
}

/**
 * Return the size of records that stand in one line with their title.
 * @param {Demand} demand
 * @param {Limits} limits
 * @returns {ElementSize}
 */
function flatSize(demand, limits) {
  const titleWidth = measureText(demand.title, FONT_SIZE, BOLD) + CARD_PADDING;
  const row = recordsSize({ ...demand, title: "" }, { rows: 1, width: limits.width - titleWidth });
  return {
    ...row,
    width: titleWidth + row.width,
    loss: FLAT_LOSS + TITLED_WEIGHT * row.loss,
    titleWidth,
  };
}

/**
 * Return the text that states a queue's length. An author's own title says what is counted.
 * @param {string} title
 * @param {string} length
 */
export function queueNote(title, length) {
  return !title || title === "queue" ? `${length} waiting` : length;
}

/** @param {string} text */
export function blockWidth(text) {
  return Math.max(MIN_BLOCK_WIDTH, measureText(text, FONT_SIZE) + BLOCK_PADDING);
}

/**
 * The size of each kind's body, and the widest text that may stand at the right of its heading.
 * @type {Record<string, (demand: Demand, limits: Limits) => ElementSize & {widestNote?: string}>}
 */
const BODY_SIZES = {
  records: recordsSize,
  queue: queueSize,
  tally: tallySize,
  gauge: ({ text }, { width }) => barSize(`${text}.00`, width),
  chart: chartSize,
  countdown: (_demand, { width }) => barSize("00.00 s", width),
};

/**
 * @param {Demand} demand
 * @param {Limits} limits
 */
function recordsSize({ count, text, title, isStacked, isCut, mayBeCut }, limits) {
  const pitch = blockWidth(text) + BLOCK_GAP;
  const fittingColumns = Math.max(1, Math.floor((limits.width + BLOCK_GAP) / pitch));
  const columns = isStacked ? 1 : Math.min(Math.max(1, count), fittingColumns);
  const rows = Math.min(limits.rows, Math.max(1, Math.ceil(count / columns)));
  const omitsSome = isCut || count > rows * columns;

  const blocksWidth = columns * pitch - BLOCK_GAP;
  const emptyWidth = measureText(NO_RECORDS, FONT_SIZE);

  let loss = 0;
  for (let n = rows * columns + 1; n <= count; n += 1) loss += RECORD_LOSS / n ** 2;
  // A card counts the omitted records in its heading. Otherwise the count takes room in a row.
  return {
    width: Math.max(blocksWidth + (omitsSome && !title ? OMISSION_WIDTH : 0), emptyWidth),
    height: rows * (BLOCK_HEIGHT + BLOCK_GAP) - BLOCK_GAP,
    loss: title ? TITLED_WEIGHT * loss : loss,
    rows,
    widestNote: omitsSome || mayBeCut ? "+000" : "",
  };
}

/**
 * @param {Demand} demand
 * @param {Limits} limits
 */
function queueSize({ count, hasKey, title }, limits) {
  /** @param {number} pitch */
  const rowsAt = (pitch) => Math.max(1, Math.ceil(count / Math.floor(limits.width / pitch)));
  const maxHeight = limits.rows * (BLOCK_HEIGHT + BLOCK_GAP);
  const pitch = QUEUE_PITCHES.find((pitch) => rowsAt(pitch) * pitch <= maxHeight) ??
    QUEUE_PITCHES.at(-1);
  const rows = Math.min(rowsAt(pitch), Math.floor(maxHeight / pitch));
  const showsKey = hasKey && limits.width >= MIN_WIDTH_FOR_KEY;

  // A large mark is a little better than a medium one, and much better than a small one.
  let loss = (QUEUE_PITCHES[0] - pitch) / 2;
  loss += LOSS_PER_PIXEL_OF_PITCH * Math.max(0, MIN_CLEAR_PITCH - pitch);
  if (hasKey && !showsKey) loss += KEY_LOSS;
  if (rows < rowsAt(pitch)) loss += TEXT_LOSS;
  return {
    width: Math.min(limits.width, Math.max(count * pitch, showsKey ? MIN_WIDTH_FOR_KEY : 0)),
    height: rows * pitch + (showsKey ? KEY_HEIGHT : 0),
    loss,
    rows,
    pitch,
    showsKey,
    widestNote: queueNote(title, String(count)),
  };
}

/**
 * @param {Demand} demand
 * @param {Limits} limits
 */
function tallySize({ count, text }, limits) {
  const widthWithNames = count * (blockWidth(text) + BLOCK_GAP) + QUORUM_GAP;
  const widthWithoutNames = count * (MIN_SLOT_WIDTH + BLOCK_GAP) + QUORUM_GAP;
  const showsNames = widthWithNames <= limits.width;
  return {
    width: showsNames ? widthWithNames : Math.max(widthWithoutNames, limits.width),
    height: showsNames ? BLOCK_HEIGHT : BAR_HEIGHT,
    loss: showsNames ? 0 : TEXT_LOSS / 2,
    showsNames,
    widestNote: `${count}, needs ${count}`,
  };
}

/**
 * @param {Demand} _demand
 * @param {Limits} limits
 */
function chartSize(_demand, limits) {
  const width = Math.max(MIN_WIDTH_FOR_KEY, Math.min(CHART_WIDTH, limits.width));
  const plotHeight = Math.min(CHART_HEIGHT, limits.rows * (BLOCK_HEIGHT + BLOCK_GAP));
  const missingShare = 1 - (width * plotHeight) / (CHART_WIDTH * CHART_HEIGHT);
  return { width, height: plotHeight + KEY_HEIGHT, loss: TEXT_LOSS * missingShare };
}

/**
 * @param {string} widestNote
 * @param {number} maxWidth
 */
function barSize(widestNote, maxWidth) {
  return { width: Math.min(BAR_WIDTH, maxWidth), height: BAR_HEIGHT, loss: 0, widestNote };
}

/**
 * @param {Demand} demand
 * @param {Limits} limits
 * @returns {ElementSize}
 */
function squaresSize({ kind, count, title }, limits) {
  const isBar = kind === "gauge" || kind === "countdown";
  const fullWidth = isBar ? BAR_WIDTH : Math.max(1, count) * SQUARE_PITCH + OMISSION_WIDTH;
  return {
    width: Math.min(limits.width, fullWidth),
    height: SQUARE_SIZE + 2,
    loss: title ? TITLED_WEIGHT * TEXT_LOSS : TEXT_LOSS,
    isSquares: true,
  };
}
