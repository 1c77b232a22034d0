/* Named moments, which are saved with the recording, and links to the moment at the cursor. */
import { button, html, setChildren } from "../base/dom.js";
import { TIME_EPSILON } from "../base/numbers.js";
import { closePopover, copyableCode, togglePopover } from "../base/popover.js";
import { clip, describeStep, formatSeconds } from "../base/words.js";

/** @import { Player } from "./player.js" */
/** @import { Trace } from "../data/trace.js" */
/** @import { Bookmark, Direction } from "../types.d.ts" */

const MAX_NAME_LENGTH = 80;
const MAX_SUGGESTED_NAME_LENGTH = 60;

// The decimal places of the time in a link.
const MIN_DIGITS = 3;
const MAX_DIGITS = 11;
/** Rounding up is tried only from this precision on, where it hardly moves the cursor. */
const MIN_DIGITS_TO_ROUND_UP = 5;

/**
 * Round a time to as few digits as possible without changing which events have happened.
 * @param {Trace} trace
 * @param {number} time
 * @param {number} count How many events have happened.
 */
function shortestEquivalentTime(trace, time, count) {
  for (let digits = MIN_DIGITS; digits <= MAX_DIGITS; digits += 1) {
    const factor = 10 ** digits;
    const candidates = [Math.round(time * factor) / factor];
    if (digits >= MIN_DIGITS_TO_ROUND_UP) candidates.push(Math.ceil(time * factor) / factor);
    for (const candidate of candidates) {
      if (candidate <= trace.now && trace.countAt(candidate) === count) return candidate;
    }
  }
  return time;
}

export class Bookmarks {
  /**
   * @param {Player} player
   * @param {Bookmark[]} bookmarks The bookmarks of all runs. The list is modified in place.
   * @param {() => void} [onchange]
   */
  constructor(player, bookmarks, onchange) {
    this.player = player;
    this.all = bookmarks;
    this.onchange = onchange;
  }

  /** The bookmarks of the run that is shown, earliest first. */
  get inCurrentRun() {
    return this.all
      .filter((bookmark) => (bookmark.run ?? 0) === this.player.runNumber)
      .sort((a, b) => a.count - b.count);
  }

  /**
   * Go to the next or the previous bookmark.
   * @param {Direction} direction
   */
  step(direction) {
    const bookmarks = this.inCurrentRun;
    if (!bookmarks.length) {
      this.player.announce("There are no bookmarks: press B to add one");
      return;
    }
    const target = direction > 0
      ? bookmarks.find((bookmark) => this._compareWithCursor(bookmark) > 0)
      : bookmarks.findLast((bookmark) => this._compareWithCursor(bookmark) < 0);
    if (target) this._goTo(target);
    else this.player.announce(`No bookmark ${direction > 0 ? "after" : "before"} this moment`);
  }

  /** Open the popover that adds, lists and deletes bookmarks. */
  openDialog() {
    const { player } = this;
    player.pause();

    const stepDescription = describeStep(player.trace, player.trace.stepAt(player.count));
    const nameInput = html("input", {
      class: "lk-input lk-wide",
      "aria-label": "Name of this moment",
      maxlength: MAX_NAME_LENGTH,
      value: clip(stepDescription || formatSeconds(player.time), MAX_SUGGESTED_NAME_LENGTH),
    });
    const save = () => {
      this._add(nameInput.value);
      player.announce("Bookmark saved");
      closePopover(player.root);
    };
    nameInput.addEventListener("keydown", (event) => {
      if (event.key === "Enter") save();
    });
    const saveButton = button({
      text: "Save",
      title: "Bookmark this moment (Enter)",
      kind: "lk-primary",
      onclick: save,
    });

    const list = html("ul", { class: "lk-bookmarks" });
    this._fillList(list, nameInput);
    const content = [
      html("div", { class: "lk-row" }, nameInput, saveButton),
      list,
      html("h4", {}, "Link to this moment"),
      copyableCode(this._linkToCursor(), "Copy the link"),
    ];
    togglePopover(player.root, { name: "bookmarks", title: "Bookmarks", content });
    nameInput.select();
  }

  /**
   * @param {HTMLElement} list
   * @param {HTMLElement} nameInput Takes the focus when a bookmark is deleted.
   */
  _fillList(list, nameInput) {
    const items = this.inCurrentRun.map((bookmark) => {
      const goButton = button({
        text: `${formatSeconds(bookmark.time)}  ${bookmark.name}`,
        kind: "lk-chip",
        title: "Go to this moment",
        onclick: () => {
          closePopover(this.player.root);
          this._goTo(bookmark);
        },
      });
      const deleteButton = button({
        icon: "close",
        title: `Delete ${bookmark.name}`,
        kind: "lk-tiny",
        onclick: () => {
          this._remove(bookmark);
          this._fillList(list, nameInput);
          nameInput.focus();
        },
      });
      return html("li", {}, goButton, deleteButton);
    });
    setChildren(list, items);
  }

  /** @param {string} name */
  _add(name) {
    const { time, count, runNumber } = this.player;
    /** @type {Bookmark} */
    const bookmark = { name: name.trim() || formatSeconds(time), time, count };
    if (runNumber) bookmark.run = runNumber;
    this.all.push(bookmark);
    this._reportChange();
  }

  /** @param {Bookmark} bookmark */
  _remove(bookmark) {
    this.all.splice(this.all.indexOf(bookmark), 1);
    this._reportChange();
  }

  _reportChange() {
    this.onchange?.();
    this.player.refresh();
  }

  /** @param {Bookmark} bookmark */
  _goTo({ name, time, count }) {
    this.player.pause();
    this.player.seek(time, count);
    this.player.announce(`Bookmark: ${name}`);
  }

  /**
   * Return a positive number for a bookmark after the cursor, a negative one before it, or else 0.
   * @param {Bookmark} bookmark
   */
  _compareWithCursor({ time, count }) {
    if (count !== this.player.count) return count - this.player.count;
    const difference = time - this.player.time;
    return Math.abs(difference) > TIME_EPSILON ? difference : 0;
  }

  /** Return a link to the moment at the cursor: a URL in a standalone page, or else Python code. */
  _linkToCursor() {
    const { port, trace, count } = this.player;
    const time = shortestEquivalentTime(trace, this.player.time, count);
    if (port) return `cluster.view(at=${time})`;

    const isStandalone = window.parent === window && /^(file|https?):/.test(location.protocol);
    if (isStandalone) return `${location.href.split("#")[0]}#t=${time}`;

    // Replay takes a float as a time, and an int as the seq of an event. Between the steps of one
    // instant, only a seq identifies the moment.
    if (trace.countAt(time) !== count) return `Replay(cluster.trace, at=${count - 1})`;
    const floatLiteral = Number.isInteger(time) ? `${time}.0` : String(time);
    return `Replay(cluster.trace, at=${floatLiteral})`;
  }
}
