/* What the diagrams over time have in common: ticks, zoom buttons, and the names of their rows. */
import { html } from "../base/dom.js";
import { CHARACTER_WIDTH } from "../base/format.js";
import { clamp } from "../base/numbers.js";
import { formatSeconds, shortName } from "../base/words.js";

/* Sizes in pixels. The gutter is the column at the left that holds the names of the rows. */
export const AXIS_HEIGHT = 20;
export const RIGHT_MARGIN = 12;
export const TICK_SPACING = 110;
const MIN_GUTTER_WIDTH = 52;
const MAX_GUTTER_WIDTH = 116;

/** While a live run plays, new events are painted at most once in this many milliseconds. */
export const REPAINT_INTERVAL_MILLISECONDS = 90;

/** One click on a zoom button scales the period shown by this factor. */
const ZOOM_FACTOR = 1.6;
const MAX_DECIMALS = 5;
/** Keeps a quotient that should be a whole number from being rounded down. */
const ROUNDING_SLACK = 1e-9;

/**
 * Choose round times within a period, with their labels.
 * @param {number} from
 * @param {number} to
 * @param {number} maxTicks About how many ticks there is room for.
 * @returns {{time: number, text: string}[]}
 */
export function ticks(from, to, maxTicks) {
  if (!(to > from)) return [];
  const finestStep = 1 / 10 ** MAX_DECIMALS; // Closer ticks would have equal labels.
  const minStep = Math.max(finestStep, (to - from) / Math.max(2, maxTicks));
  const magnitude = 10 ** Math.floor(Math.log10(minStep));
  const roundSteps = [1, 2, 5, 10].map((factor) => factor * magnitude);
  const step = roundSteps.find((candidate) => candidate >= minStep);
  const decimals = clamp(-Math.floor(Math.log10(step) + ROUNDING_SLACK), 0, MAX_DECIMALS);

  const labelledTimes = [];
  const lastMultiple = Math.floor(to / step + ROUNDING_SLACK);
  for (
    let multiple = Math.max(0, Math.ceil(from / step));
    multiple <= lastMultiple;
    multiple += 1
  ) {
    const time = multiple * step;
    labelledTimes.push({ time, text: formatSeconds(time, decimals) });
  }
  return labelledTimes;
}

/**
 * Create the buttons that zoom out and in.
 * @param {(factor: number) => void} onzoom Receives the factor for the length of the period shown.
 */
export function zoomButtons(onzoom) {
  const buttons = [
    { text: "−", title: "Zoom out", factor: ZOOM_FACTOR },
    { text: "+", title: "Zoom in", factor: 1 / ZOOM_FACTOR },
  ];
  return buttons.map(({ text, title, factor }) =>
    html("button", {
      type: "button",
      class: "lk-button lk-tiny",
      title,
      "aria-label": title,
      onclick: () => onzoom(factor),
    }, text)
  );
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
