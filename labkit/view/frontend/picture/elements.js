/*
 * Draws one element: records, a queue, a tally, a gauge, a chart or a countdown. Its origin is its
 * top left corner. labkit/view/director/elements.py says what they mean.
 */
import { classes, svg } from "../base/dom.js";
import { gaugeText, itemsOf, recordText } from "../data/drawings.js";
import {
  BAR_HEIGHT,
  BLOCK_GAP,
  BLOCK_HEIGHT,
  blockWidth,
  CARD_PADDING,
  FONT_SIZE,
  HEADING_HEIGHT,
  KEY_HEIGHT,
  NO_RECORDS,
  OMISSION_WIDTH,
  queueNote,
  QUORUM_GAP,
  SQUARE_PITCH,
  SQUARE_SIZE,
} from "./element_sizes.js";
import { formatPoint } from "../base/geometry.js";
import { measureText } from "../base/measure.js";
import { clamp } from "../base/numbers.js";

/** @import { DrawnElement, DrawnItem, ElementSize, SceneNode } from "../types.d.ts" */

/** A countdown is drawn again each time this fraction of it has passed. */
const COUNTDOWN_RESOLUTION = 1 / 150;
/** The radius of a queue's mark, relative to the distance between two. */
const MARK_RADIUS = 0.36;
const KEY_MARK_RADIUS = 5;
const KEY_GAP = 12;
/** A chart's bar takes this share of its period. */
const BAR_SHARE = 0.8;

/**
 * What an element's look depends on besides the element.
 * @typedef {object} Moment
 * @property {number} time
 * @property {SceneNode} [node] Absent for a client.
 * @property {DrawnElement} [previous] The element as it was before, if this step changed it.
 * @property {number} anchor Where content narrower than its room goes: 0 is left, and 1 is right.
 */

/**
 * @typedef {object} Body
 * @property {SVGElement[]} shapes
 * @property {string} [note] It goes at the right of the title.
 * @property {number} [height] How much of its room it takes, if that can be less than all.
 */

/**
 * @param {DrawnElement} element
 * @param {ElementSize} size
 * @param {Moment} moment
 * @returns {{shape: SVGElement, height: number}} `height` is how much of its room it takes.
 */
export function drawElement(element, size, moment) {
  const { width, height } = size;
  const group = svg("g", { class: `lk-element lk-${element.kind}` });
  if (size.isSquares) {
    group.append(...drawSquares(element, size, moment));
    return { shape: group, height };
  }
  if (size.titleWidth) {
    group.append(...drawFlatRecords(element, size, moment));
    return { shape: group, height };
  }
  const drawBody = BODIES[element.kind];
  if (!size.isCard) {
    const body = drawBody(element, size, moment);
    group.append(...body.shapes);
    return { shape: group, height: body.height ?? height };
  }

  const bodySize = {
    ...size,
    width: width - 2 * CARD_PADDING,
    height: height - 2 * CARD_PADDING - HEADING_HEIGHT,
  };
  const { shapes, note = "" } = drawBody(element, bodySize, { ...moment, anchor: 0 });
  const baseline = CARD_PADDING + FONT_SIZE - 1;
  const bodyOrigin = formatPoint(CARD_PADDING, CARD_PADDING + HEADING_HEIGHT);
  group.append(
    svg("rect", { class: "lk-card", width, height, rx: 7 }),
    svg("text", { class: "lk-card-title", x: CARD_PADDING, y: baseline }, element.title),
    svg("text", { class: "lk-card-note", x: width - CARD_PADDING, y: baseline }, note),
    svg("g", { transform: `translate(${bodyOrigin})` }, shapes),
  );
  return { shape: group, height };
}

/**
 * Return a value that changes whenever the clock changes how an element looks.
 * @param {DrawnElement} element
 * @param {Moment} moment
 */
export function clockReading(element, moment) {
  if (element.kind === "countdown") {
    const { fraction, text } = countdownAt(element, moment);
    return `${Math.ceil(fraction / COUNTDOWN_RESOLUTION)} ${text}`;
  }
  if (element.kind === "queue" && element.patience !== undefined) {
    return itemsOf(element).filter((item) => isStale(item, element, moment)).length;
  }
  return "";
}

/**
 * Put an element into words, for screen readers.
 * @param {DrawnElement} element
 * @param {Moment} moment
 */
export function describeElement(element, moment) {
  const text = DESCRIPTIONS[element.kind](element, moment);
  return element.title ? `${element.title}: ${text}` : text;
}

/** @type {Record<string, (element: DrawnElement, moment: Moment) => string>} */
const DESCRIPTIONS = {
  records(records) {
    const texts = itemsOf(records).map((item) =>
      item.tentative ? `${recordText(item)} (tentative)` : recordText(item)
    );
    return texts.join(", ") || NO_RECORDS;
  },
  queue(queue, moment) {
    const key = queueKey(queue, moment).map(({ text }) => text);
    return [`${queue.count} waiting`, ...key].join(", ");
  },
  tally: ({ voters, needed }) => `${voters.join(", ") || "none"} (${needed} needed)`,
  gauge: gaugeText,
  chart: ({ series }) => series.map(({ text }) => text).join(", "),
  countdown: (countdown, moment) => countdownAt(countdown, moment).text,
};

/** @type {Record<string, (element: DrawnElement, size: ElementSize, moment: Moment) => Body>} */
const BODIES = {
  records: drawRecords,
  queue: drawQueue,
  tally: drawTally,
  gauge: drawGauge,
  chart: drawChart,
  countdown: drawCountdown,
};

/* --- Records --- */

/**
 * @param {DrawnElement} records
 * @param {ElementSize} size
 * @param {Moment} moment
 * @returns {Body & {width: number}} `width` is how much of their room the records take.
 */
function drawRecords(records, size, { previous, anchor }) {
  const items = itemsOf(records);
  if (!items.length) {
    const position = { y: BLOCK_HEIGHT / 2, dy: "0.35em" };
    const remark = svg("text", { class: "lk-remark", ...position }, NO_RECORDS);
    return { shapes: [remark], width: measureText(NO_RECORDS, FONT_SIZE), height: BLOCK_HEIGHT };
  }

  /** @param {DrawnItem} item */
  const widthOf = (item) => (records.stacked ? size.width : blockWidth(recordText(item)));
  let rows = latestRows(items, widthOf, size.width, size.rows);
  const needsRoomForCount = !size.isCard && rows.flat().length < records.count;
  const indent = needsRoomForCount ? OMISSION_WIDTH : 0;
  if (needsRoomForCount) rows = latestRows(items, widthOf, size.width - indent, size.rows);
  const omittedCount = records.count - rows.flat().length;
  const omission = omittedCount ? `+${omittedCount}` : "";

  const rowWidths = rows.map((row) =>
    row.reduce((sum, item) => sum + widthOf(item) + BLOCK_GAP, 0)
  );
  const usedWidth = Math.min(size.width, indent + Math.max(...rowWidths) - BLOCK_GAP);
  const left = anchor * (size.width - usedWidth);
  const oldTexts = previous && new Set(itemsOf(previous).map(({ text }) => text));

  /** @type {SVGElement[]} */
  const shapes = [];
  if (needsRoomForCount) {
    const position = { x: left, y: BLOCK_HEIGHT / 2, dy: "0.35em" };
    shapes.push(svg("text", { class: "lk-remark", ...position }, omission));
  }
  for (const [rowIndex, row] of rows.entries()) {
    let x = left + indent;
    for (const item of row) {
      const place = { x, y: rowIndex * (BLOCK_HEIGHT + BLOCK_GAP) };
      const isNew = oldTexts?.has(item.text) === false;
      const width = Math.min(widthOf(item), size.width - indent);
      shapes.push(drawBlock(item, { ...place, width, height: BLOCK_HEIGHT }, isNew));
      x += width + BLOCK_GAP;
    }
  }
  const usedHeight = rows.length * (BLOCK_HEIGHT + BLOCK_GAP) - BLOCK_GAP;
  return { shapes, note: omission, width: usedWidth, height: usedHeight };
}

/**
 * Draw records in one line with their title. No card ties the line to its node, so a short one
 * stays near the node instead of beginning at the far end of its room.
 * @param {DrawnElement} records
 * @param {ElementSize} size
 * @param {Moment} moment
 */
function drawFlatRecords(records, size, moment) {
  const { titleWidth } = size;
  const rowSize = { ...size, width: size.width - titleWidth };
  const row = drawRecords(records, rowSize, { ...moment, anchor: 0 });
  const width = titleWidth + row.width;
  const x = moment.anchor * (size.width - width);
  return [
    svg("rect", { class: "lk-plate", x, width, height: BLOCK_HEIGHT, rx: 4 }),
    svg("text", { class: "lk-card-title", x, y: BLOCK_HEIGHT / 2, dy: "0.35em" }, records.title),
    svg("g", { transform: `translate(${formatPoint(x + titleWidth, 0)})` }, row.shapes),
  ];
}

/**
 * Break as many of the latest items as possible into rows.
 * @param {DrawnItem[]} items
 * @param {(item: DrawnItem) => number} widthOf
 * @param {number} width
 * @param {number} maxRows
 */
function latestRows(items, widthOf, width, maxRows) {
  for (let first = 0;; first += 1) {
    /** @type {DrawnItem[][]} */
    const rows = [];
    let x = Infinity;
    for (const item of items.slice(first)) {
      // Half a pixel makes up for rounding errors.
      if (x + widthOf(item) > width + 0.5) {
        rows.push([]);
        x = 0;
      }
      rows.at(-1).push(item);
      x += widthOf(item) + BLOCK_GAP;
    }
    if (rows.length <= maxRows) return rows;
  }
}

/**
 * @param {DrawnItem} item
 * @param {{x: number, y: number, width: number, height: number}} place
 * @param {boolean} [isNew]
 */
function drawBlock(item, { x, y, width, height }, isNew = false) {
  const text = recordText(item);
  const outline = item.tentative ? "lk-block-open" : "lk-block-sure";
  return svg(
    "g",
    {
      class: classes("lk-block", outline, isNew && "lk-block-new"),
      "data-colour": item.colour,
      transform: `translate(${formatPoint(x, y)})`,
    },
    svg("rect", { width: width.toFixed(1), height, rx: Math.min(4, height / 5) }),
    text ? svg("text", { x: (width / 2).toFixed(1), y: height / 2, dy: "0.35em" }, text) : null,
  );
}

/* --- A queue --- */

/**
 * @param {DrawnItem} item
 * @param {DrawnElement} queue
 * @param {Moment} moment
 */
function isStale({ since }, { patience }, { time }) {
  return time - since > patience; // False if either is undefined.
}

/**
 * Draw a mark for each item, row by row from the front of the queue. Marks that look alike are one
 * path, so that a long queue is as quick to draw as a short one.
 * @param {DrawnElement} queue
 * @param {ElementSize} size
 * @param {Moment} moment
 * @returns {Body}
 */
function drawQueue(queue, { width, height, rows, pitch, showsKey }, moment) {
  const columns = Math.floor((width + 0.5) / pitch);
  /** @type {Map<string, {look: MarkLook, path: string}>} */
  const marksByLook = new Map();
  for (const [index, item] of itemsOf(queue).slice(0, rows * columns).entries()) {
    const look = { retry: item.retry, stale: isStale(item, queue, moment), colour: item.colour };
    const key = `${look.retry} ${look.stale} ${look.colour}`;
    if (!marksByLook.has(key)) marksByLook.set(key, { look, path: "" });
    const x = (index % columns + 0.5) * pitch;
    const y = (Math.floor(index / columns) + 0.5) * pitch;
    marksByLook.get(key).path += markPath(look, x, y, MARK_RADIUS * pitch);
  }

  /** @type {SVGElement[]} */
  const shapes = [
    svg("rect", { class: "lk-trough", width, height: rows * pitch, rx: 4 }),
    ...[...marksByLook.values()].map(({ look, path }) => drawMarks(look, path)),
  ];
  if (showsKey) shapes.push(...drawKey(queueKey(queue, moment), height - KEY_HEIGHT / 2 + 2));
  return { shapes, note: queueNote(queue.title, String(queue.count)) };
}

/** @typedef {{retry?: boolean, stale?: boolean, colour?: string}} MarkLook */

/**
 * Return the outline of a mark: a circle, or a diamond for a retry. A stale one is crossed out.
 * @param {MarkLook} look
 * @param {number} x
 * @param {number} y
 * @param {number} radius
 */
function markPath({ retry, stale }, x, y, radius) {
  const corner = (1.25 * radius).toFixed(1);
  const arc = `a${radius.toFixed(1)} ${radius.toFixed(1)} 0 1 0`;
  const diameter = (2 * Number(radius.toFixed(1))).toFixed(1);
  const outline = retry
    ? `M${formatPoint(x - 1.25 * radius, y)}l${corner} -${corner} ${corner} ${corner} ` +
      `-${corner} ${corner}z`
    : `M${formatPoint(x - radius, y)}${arc} ${diameter} 0${arc} -${diameter} 0`;
  if (!stale) return outline;

  const arm = 0.4 * radius;
  return `${outline}M${formatPoint(x - arm, y - arm)}L${formatPoint(x + arm, y + arm)}` +
    `M${formatPoint(x + arm, y - arm)}L${formatPoint(x - arm, y + arm)}`;
}

/**
 * @param {MarkLook} look
 * @param {string} path
 */
function drawMarks({ retry, stale, colour }, path) {
  const markClasses = classes("lk-waiting", retry && "lk-retry", stale && "lk-stale");
  return svg("path", { class: markClasses, "data-colour": colour, d: path });
}

/**
 * Count the items that look special. A queue with more items than are recorded is not counted.
 * @param {DrawnElement} queue
 * @param {Moment} moment
 * @returns {{look: MarkLook, text: string}[]}
 */
function queueKey(queue, moment) {
  const items = itemsOf(queue);
  const retryCount = items.filter(({ retry }) => retry).length;
  const staleCount = items.filter((item) => isStale(item, queue, moment)).length;
  const orMore = queue.count > items.length ? "+" : "";

  const entries = [];
  if (retryCount) {
    const noun = retryCount === 1 ? "retry" : "retries";
    entries.push({ look: { retry: true }, text: `${retryCount}${orMore} ${noun}` });
  }
  if (staleCount) {
    const text = `${staleCount}${orMore} over ${queue.patience} s old`;
    entries.push({ look: { stale: true }, text });
  }
  return entries;
}

/**
 * @param {{look: MarkLook, text: string}[]} entries
 * @param {number} y
 */
function drawKey(entries, y) {
  const shapes = [];
  let x = 1;
  for (const { look, text } of entries) {
    shapes.push(drawMarks(look, markPath(look, x + KEY_MARK_RADIUS, y, KEY_MARK_RADIUS)));
    x += 3 * KEY_MARK_RADIUS;
    shapes.push(svg("text", { class: "lk-remark", x, y, dy: "0.35em" }, text));
    x += measureText(text, FONT_SIZE) + KEY_GAP;
  }
  return shapes;
}

/* --- A tally --- */

/**
 * Return a tally's slots as items: green once there is a quorum, and amber until then.
 * @param {DrawnElement} tally
 * @returns {DrawnItem[]}
 */
function slotsOf({ voters, needed, slots }) {
  const colour = voters.length >= needed ? "green" : "amber";
  return Array.from(
    { length: slots },
    (_, index) => (index < voters.length ? { text: voters[index], colour } : { tentative: true }),
  );
}

/**
 * @param {DrawnElement} tally
 * @param {ElementSize} size
 * @returns {Body}
 */
function drawTally(tally, { width, height, showsNames }) {
  const { voters, needed, slots } = tally;
  const pitch = (width - QUORUM_GAP) / slots;
  /** @type {SVGElement[]} */
  const shapes = slotsOf(tally).map((slot, index) => {
    const x = index * pitch + (index < needed ? 0 : QUORUM_GAP + BLOCK_GAP);
    const place = { x, y: 0, width: pitch - BLOCK_GAP, height };
    return drawBlock(showsNames ? slot : { ...slot, text: "" }, place);
  });
  shapes.push(drawThreshold(needed * pitch + (QUORUM_GAP - BLOCK_GAP) / 2 + 1, height));
  const count = voters.length;
  return { shapes, note: count >= needed ? `${count} of ${slots} ✓` : `${count}, needs ${needed}` };
}

/**
 * @param {number} x
 * @param {number} height
 */
function drawThreshold(x, height) {
  return svg("path", { class: "lk-threshold", d: `M${x.toFixed(1)} -2v${height + 4}` });
}

/* --- A chart --- */

/**
 * @param {DrawnElement} chart
 * @param {ElementSize} size
 * @returns {Body}
 */
function drawChart(chart, { width, height }) {
  const entries = chart.series.map(({ text, colour }) => ({ look: { colour }, text }));
  const key = drawKey(entries, height - KEY_HEIGHT / 2 + 2);
  return { shapes: [...drawPlot(chart, width, height - KEY_HEIGHT), ...key] };
}

/**
 * @param {DrawnElement} chart
 * @param {number} width
 * @param {number} height
 */
function drawPlot({ series, maximum, slots, threshold }, width, height) {
  const pitch = width / slots;
  /** @param {number} value */
  const yOf = (value) => (height * (1 - clamp(value / maximum, 0, 1))).toFixed(1);

  /** @type {SVGElement[]} */
  const shapes = [svg("rect", { class: "lk-trough", width, height, rx: 4 })];
  const barWidth = BAR_SHARE * pitch;
  for (const { values, colour } of series) {
    const bars = values.map((value, period) => {
      const left = period * pitch + (pitch - barWidth) / 2;
      return `M${formatPoint(left, height)}V${yOf(value)}h${barWidth.toFixed(1)}V${height}z`;
    });
    shapes.push(svg("path", { class: "lk-level", "data-colour": colour, d: bars.join("") }));
  }
  if (threshold !== undefined) {
    shapes.push(svg("path", { class: "lk-threshold", d: `M0 ${yOf(threshold)}H${width}` }));
  }
  return shapes;
}

/* --- Gauges and countdowns --- */

/**
 * @param {number} fraction
 * @param {number} width
 * @param {string | undefined} colour
 * @returns {SVGElement[]}
 */
function drawBar(fraction, width, colour) {
  const filledWidth = (clamp(fraction, 0, 1) * width).toFixed(1);
  const bar = { height: BAR_HEIGHT, rx: 3 };
  return [
    svg("rect", { class: "lk-trough", width, ...bar }),
    svg("rect", { class: "lk-level", "data-colour": colour, width: filledWidth, ...bar }),
  ];
}

/**
 * @param {DrawnElement} gauge
 * @param {ElementSize} size
 * @returns {Body}
 */
function drawGauge(gauge, { width }) {
  const { value, maximum, threshold, colour } = gauge;
  const shapes = drawBar(value / maximum, width, colour);
  if (threshold !== undefined) {
    shapes.push(drawThreshold(clamp(threshold / maximum, 0, 1) * width, BAR_HEIGHT));
  }
  return { shapes, note: gaugeText(gauge) };
}

/**
 * @param {DrawnElement} countdown
 * @param {ElementSize} size
 * @param {Moment} moment
 * @returns {Body}
 */
function drawCountdown(countdown, { width }, moment) {
  const { fraction, text } = countdownAt(countdown, moment);
  return { shapes: drawBar(fraction, width, "amber"), note: text };
}

/**
 * Return the pending timers that a countdown without times may stand for.
 * @param {DrawnElement} countdown
 * @param {SceneNode | undefined} node
 */
function timersOf({ timer }, node) {
  const timers = Object.values(node?.record.timers ?? {});
  return timers.filter(({ name, due }) => due != null && (timer === undefined || name === timer));
}

/**
 * Return whether an element is the countdown of a timer that is not set.
 * @param {DrawnElement} element
 * @param {SceneNode | undefined} node
 */
export function isIdle(element, node) {
  if (element.kind !== "countdown" || element.end !== undefined) return false;
  return !timersOf(element, node).length;
}

/**
 * Return how much of a countdown remains, as a fraction and as text.
 * @param {DrawnElement} countdown
 * @param {Moment} moment
 */
function countdownAt(countdown, { time, node }) {
  let { start, end } = countdown;
  if (end === undefined) {
    const timers = timersOf(countdown, node);
    const nextTimer = timers.reduce((best, timer) => (timer.due < best.due ? timer : best));
    start = nextTimer.set;
    end = nextTimer.due;
  }
  const secondsLeft = end - time;
  if (secondsLeft <= 0) return { fraction: 0, text: "over" };
  const digits = secondsLeft < 10 ? 2 : 0;
  return { fraction: secondsLeft / (end - start), text: `${secondsLeft.toFixed(digits)} s` };
}

/* --- Any element, in a crowded picture --- */

/**
 * Draw a bar, or else squares for the last items that fit and their total if some do not.
 * @param {DrawnElement} element
 * @param {ElementSize} size
 * @param {Moment} moment
 */
function drawSquares(element, size, moment) {
  const { kind } = element;
  if (kind === "chart") return drawPlot(element, size.width, size.height);
  if (kind === "gauge" || kind === "countdown") return BODIES[kind](element, size, moment).shapes;

  const items = kind === "tally" ? slotsOf(element).slice(0, element.needed) : itemsOf(element);
  const total = element.count ?? items.length;
  const countWidth = total * SQUARE_PITCH > size.width || total > items.length ? OMISSION_WIDTH : 0;
  const squareCount = Math.max(1, Math.floor((size.width - countWidth) / SQUARE_PITCH));
  const shownItems = items.slice(-squareCount);
  const squaresWidth = shownItems.length * SQUARE_PITCH;
  const left = moment.anchor * (size.width - squaresWidth - countWidth);

  /** @type {SVGElement[]} */
  const shapes = shownItems.map(({ colour, tentative }, index) => {
    const place = { x: left + index * SQUARE_PITCH, y: 1, width: SQUARE_SIZE, height: SQUARE_SIZE };
    return drawBlock({ colour, tentative }, place);
  });
  if (countWidth) {
    const position = { x: left + squaresWidth + 1, y: size.height / 2, dy: "0.35em" };
    shapes.push(svg("text", { class: "lk-remark", ...position }, element.voters?.length ?? total));
  }
  return shapes;
}
