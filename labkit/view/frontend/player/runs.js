/* The list of a tree's runs. Each has a bar from its fork to the time it has reached. */
import { button, focusedElement, html, setChildren } from "../base/dom.js";
import { formatSeconds } from "../base/words.js";

/** @import { RunTree } from "./tree.js" */
/** @import { RunEntry } from "../types.d.ts" */

const INDENT_PIXELS = 12;
const MAX_INDENT_DEPTH = 6;
/** The minimum width of a bar, which keeps that of a new fork visible. */
const MIN_BAR_PERCENT = 0.6;

export class RunStrip {
  element = html("div", {
    class: "lk-runs lk-panel",
    role: "group",
    "aria-label": "Runs",
    hidden: true,
  });
  _drawnKey = "";

  /** @param {RunTree} tree */
  constructor(tree) {
    this._tree = tree;
  }

  /** Show the next run, wrapping around after the last one. */
  next() {
    const { runs, current } = this._tree;
    if (runs.length > 1) this._tree.show((current + 1) % runs.length);
  }

  draw() {
    const { runs, current, compared } = this._tree;
    this.element.hidden = runs.length < 2;
    if (this.element.hidden) return;
    const key = JSON.stringify([runs, current, compared]);
    if (key === this._drawnKey) return;
    this._drawnKey = key;

    const activeElement = focusedElement(this.element);
    const focusedRun = this.element.contains(activeElement) ? activeElement.dataset.run : undefined;
    const endTime = Math.max(1e-6, ...runs.map(timeReached));
    setChildren(this.element, this._subtreeRows(runs[0], 0, endTime));
    if (focusedRun !== undefined) {
      /** @type {HTMLElement | null} */
      const newButton = this.element.querySelector(`[data-run="${focusedRun}"]`);
      newButton?.focus({ preventScroll: true });
    }
  }

  /**
   * Return the row of a run, followed by those of its descendants.
   * @param {RunEntry} entry
   * @param {number} depth
   * @param {number} endTime The time at the right end of the bars.
   * @returns {HTMLElement[]}
   */
  _subtreeRows(entry, depth, endTime) {
    const row = html(
      "div",
      { class: "lk-run" },
      this._runButton(entry, depth, endTime),
      this._compareButton(entry),
    );
    const children = this._tree.runs.filter(({ parent }) => parent === entry.run);
    return [row, ...children.flatMap((child) => this._subtreeRows(child, depth + 1, endTime))];
  }

  /**
   * @param {RunEntry} entry
   * @param {number} depth
   * @param {number} endTime
   */
  _runButton(entry, depth, endTime) {
    const { run, parent, at, what } = entry;
    let text = "the first run";
    let title = "The original run";
    if (run > 0) {
      const parentName = parent === 0 ? "the first run" : `run ${parent}`;
      text = `↳ ${formatSeconds(at)}  ${what}`;
      title = `From ${formatSeconds(at)} of ${parentName}: ${what}`;
    }

    const indent = Math.min(depth, MAX_INDENT_DEPTH) * INDENT_PIXELS;
    const left = (100 * at) / endTime;
    const width = Math.max(MIN_BAR_PERCENT, (100 * timeReached(entry)) / endTime - left);
    const bar = html("i", { style: `left:${left.toFixed(2)}%;width:${width.toFixed(2)}%` });
    return html(
      "button",
      {
        type: "button",
        class: "lk-run-button",
        "data-run": run,
        "aria-pressed": String(run === this._tree.current),
        title,
        onclick: () => this._tree.show(run),
      },
      html("span", { style: `padding-left:${indent}px` }, text),
      html("i", { class: "lk-lane" }, bar),
    );
  }

  /**
   * Return the button that compares a run with the current one, or a label for the current run.
   * @param {RunEntry} entry
   */
  _compareButton({ run, what }) {
    if (run === this._tree.current) return html("span", { class: "lk-here-word" }, "shown");
    const isCompared = run === this._tree.compared;
    const name = run === 0 ? "the first run" : `${run} · ${what}`;
    return button({
      text: isCompared ? "Compared" : "Compare",
      title: `Compare with the current run: ${name}`,
      kind: "lk-tiny",
      onclick: () => this._tree.compare(isCompared ? null : run),
    });
  }
}

/** @param {RunEntry} entry */
function timeReached({ now, at }) {
  return Math.max(now ?? 0, at);
}
