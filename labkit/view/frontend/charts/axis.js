/* What the diagrams over time have in common: the visible period, its ticks, and the rows' names. */
import { button } from "../base/dom.js";
import { CHARACTER_WIDTH } from "../base/format.js";
import { clamp } from "../base/numbers.js";
import { formatSeconds, shortName } from "../base/words.js";

/** @import { Trace } from "../data/trace.js" */

/* Sizes in pixels. The gutter is the column at the left that holds the names of the rows. */
export const AXIS_HEIGHT = 20;
export const RIGHT_MARGIN = 12;
const TICK_SPACING = 110;
const MIN_GUTTER_WIDTH = 52;
const MAX_GUTTER_WIDTH = 116;

/** While a live run plays, new events are painted at most once in this many milliseconds. */
export const REPAINT_INTERVAL_MILLISECONDS = 90;

/** One click on a zoom button scales the period shown by this factor. */
const ZOOM_FACTOR = 1.6;
const MIN_ZOOMED_SECONDS = 0.002;

/* Positions of the cursor, as fractions of the window. During playback the window scrolls to keep
   the cursor at `SCROLL_AT_FRACTION`. If the cursor leaves to the left, or jumps far to the right,
   the window jumps too. */
const SCROLL_AT_FRACTION = 0.86;
const JUMP_LEFT_BELOW_FRACTION = 0.04;
const FRACTION_AFTER_JUMP_LEFT = 0.35;
const JUMP_RIGHT_ABOVE_FRACTION = 1.2;
const FRACTION_AFTER_JUMP_RIGHT = 0.5;

const MAX_DECIMALS = 5;
/** Keeps a quotient that should be a whole number from being rounded down. */
const ROUNDING_SLACK = 1e-9;

/** The period that a diagram shows. It follows the cursor, and the reader can zoom it. */
export class TimeWindow {
  start = 0;
  seconds = 0;
  cursor = 0;
  /** Whether the reader has chosen its length. */
  isZoomed = false;

  /** @param {Trace} trace */
  constructor(trace) {
    this._trace = trace;
  }

  get end() {
    return this.start + this.seconds;
  }

  /**
   * Move the window so that it contains the cursor.
   * @param {number} time The cursor's time.
   * @param {number} [earliestStart]
   */
  follow(time, earliestStart = 0) {
    const seconds = this.seconds;
    let start = this.start;
    if (time < start + seconds * JUMP_LEFT_BELOW_FRACTION) {
      start = time - seconds * FRACTION_AFTER_JUMP_LEFT;
    } else if (time > start + seconds * JUMP_RIGHT_ABOVE_FRACTION) {
      start = time - seconds * FRACTION_AFTER_JUMP_RIGHT;
    } else if (time > start + seconds * SCROLL_AT_FRACTION) {
      start = time - seconds * SCROLL_AT_FRACTION;
    }
    const latestStart = this._trace.now - seconds * SCROLL_AT_FRACTION;
    this.start = Math.max(earliestStart, Math.min(start, latestStart));
    this.cursor = time;
  }

  /**
   * Choose round times within the window, with their labels.
   * @param {number} width The window's width in pixels.
   * @returns {{time: number, text: string}[]}
   */
  ticks(width) {
    if (!(this.seconds > 0)) return [];
    const finestStep = 1 / 10 ** MAX_DECIMALS; // Closer ticks would have equal labels.
    const minStep = Math.max(finestStep, this.seconds / Math.max(2, width / TICK_SPACING));
    const magnitude = 10 ** Math.floor(Math.log10(minStep));
    const roundSteps = [1, 2, 5, 10].map((factor) => factor * magnitude);
    const step = roundSteps.find((candidate) => candidate >= minStep);
    const decimals = clamp(-Math.floor(Math.log10(step) + ROUNDING_SLACK), 0, MAX_DECIMALS);

    const labelledTimes = [];
    const firstMultiple = Math.max(0, Math.ceil(this.start / step));
    const lastMultiple = Math.floor(this.end / step + ROUNDING_SLACK);
    for (let multiple = firstMultiple; multiple <= lastMultiple; multiple += 1) {
      const time = multiple * step;
      labelledTimes.push({ time, text: formatSeconds(time, decimals) });
    }
    return labelledTimes;
  }

  /**
   * Create the buttons that zoom out and in.
   * @param {() => void} refresh Requests a new drawing.
   */
  zoomButtons(refresh) {
    const buttons = [
      { text: "−", title: "Zoom out", factor: ZOOM_FACTOR },
      { text: "+", title: "Zoom in", factor: 1 / ZOOM_FACTOR },
    ];
    return buttons.map(({ text, title, factor }) => {
      const onclick = () => {
        this._zoom(factor);
        refresh();
      };
      return button({ text, title, label: title, kind: "lk-tiny", onclick });
    });
  }

  /**
   * Scale the window's length by a factor, keeping the cursor in its place.
   * @param {number} factor
   */
  _zoom(factor) {
    const maxSeconds = Math.max(this._trace.now * 1.05, 1);
    const seconds = clamp(this.seconds * factor, MIN_ZOOMED_SECONDS, maxSeconds);
    const cursorFraction = (this.cursor - this.start) / this.seconds;
    this.start = Math.max(0, this.cursor - cursorFraction * seconds);
    this.seconds = seconds;
    this.isZoomed = true;
  }
}

/**
 * Return the width, in pixels, of a column that holds these row names.
 * @param {string[]} names
 */
export function gutterWidth(names) {
  const longestNameLength = Math.max(0, ...names.map((name) => name.length));
  return clamp(22 + 6.3 * longestNameLength, MIN_GUTTER_WIDTH, MAX_GUTTER_WIDTH);
}

/**
 * Shorten a name so that it fits into a gutter.
 * @param {string} name
 * @param {number} gutter The gutter's width.
 */
export function fitToGutter(name, gutter) {
  return shortName(name, Math.floor((gutter - 20) / CHARACTER_WIDTH));
}
