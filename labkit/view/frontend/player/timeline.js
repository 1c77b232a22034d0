/*
 * The timeline: one block per chapter, with a width in proportion to its playing time. A click goes
 * to the start of a chapter, and a drag moves the cursor.
 */
import { SAME_INSTANT_SECONDS } from "../data/causes.js";
import { html, setAttribute, setText } from "../base/dom.js";
import { isGap } from "../data/film.js";
import { clamp, TIME_EPSILON } from "../base/numbers.js";
import { formatPhrase, formatSeconds } from "../base/words.js";

/** @import { Trace } from "../data/trace.js" */
/** @import { Chapter } from "../types.d.ts" */

/** The pixels that the pointer must move before a click becomes a drag. */
const DRAG_THRESHOLD_PIXELS = 5;
/** A timeline that scrolls shows the current chapter at this fraction of its width. */
const SCROLL_ANCHOR = 0.4;

/** A chapter's name takes two lines if it has more characters than this. */
const MAX_ONE_LINE_LENGTH = 16;
/** A longer description of a violation would take up much of the timeline. */
const MAX_VIOLATION_LENGTH = 60;
/** If fewer pixels of a chapter are in sight, there is room for an arrow but not for a word. */
const MIN_WIDTH_FOR_WORD = 68;

export class Timeline {
  /** @type {Chapter[]} The chapters that are shown. */
  _chapters = [];
  _currentIndex = -1;
  // These identify what the blocks and their names were last drawn for.
  _namesKey = "";
  _blocksKey = "";

  /**
   * @param {Trace} trace
   * @param {(time: number) => void} seek
   */
  constructor({ film, layout }, seek) {
    this.film = film;
    /** The compact layout is for reports, which have the verdict above the player. */
    this._namesViolation = layout !== "compact";
    this.seek = seek;
    this.track = html("div", { class: "lk-chapters" });
    this.element = html(
      "div",
      {
        class: "lk-timeline",
        tabindex: 0,
        role: "slider",
        "aria-label": "Time",
        "aria-valuemin": 0,
        onscroll: () => this.replaceCutNames(),
      },
      this.track,
    );
    this._listenToPointer();
  }

  /**
   * @param {number} time The cursor.
   * @param {object} run
   * @param {number} run.now How far the run has advanced.
   * @param {number} run.revealedUntil Later chapters are hidden, so as not to give them away.
   * @param {boolean} run.isOpenEnded Whether the run can go on.
   */
  draw(time, { now, revealedUntil, isOpenEnded }) {
    const { film } = this;
    const captionIndex = film.indexAt(time);
    const key = `${film.captions.length} ${now} ${revealedUntil} ${isOpenEnded} ${captionIndex}`;
    if (key !== this._blocksKey) {
      this._blocksKey = key;
      const chapters = film.chapters(Math.max(time, revealedUntil));
      this._chapters = chapters.filter(({ at }) => at <= revealedUntil + SAME_INSTANT_SECONDS);
      this._drawBlocks(isOpenEnded);
    }

    const position = film.position(time);
    const currentIndex = this._indexAtPosition(position);
    for (const [index, { start, seconds }] of this._chapters.entries()) {
      const block = this._block(index);
      const playedFraction = clamp((position - start) / seconds, 0, 1);
      block.classList.toggle("lk-current", index === currentIndex);
      block.style.setProperty("--lk-part", `${(100 * playedFraction).toFixed(1)}%`);
    }
    if (currentIndex !== this._currentIndex) {
      this._currentIndex = currentIndex;
      this._scrollTo(this._block(currentIndex));
    }
    // Measuring the names is slow, so it is done only when they may have moved.
    const namesKey = `${currentIndex} ${this.track.textContent}`;
    if (namesKey !== this._namesKey) {
      this._namesKey = namesKey;
      this.replaceCutNames();
    }

    const chapter = this._chapters[currentIndex];
    const clockText = `${formatSeconds(time)} of ${formatSeconds(now)}`;
    const valueText = chapter ? `${formatPhrase(chapter.name)}, ${clockText}` : clockText;
    setAttribute(this.element, "aria-valuemax", now.toFixed(3));
    setAttribute(this.element, "aria-valuenow", time.toFixed(3));
    setAttribute(this.element, "aria-valuetext", valueText);
  }

  /**
   * @param {number} index
   * @returns {HTMLElement | undefined}
   */
  _block(index) {
    return /** @type {HTMLElement} */ (this.track.children[index]);
  }

  /**
   * Return the index of the chapter at a position of the film, or -1.
   * @param {number} position
   */
  _indexAtPosition(position) {
    return this._chapters.findLastIndex(({ start }) => start <= position + TIME_EPSILON);
  }

  /** @param {HTMLElement | undefined} block */
  _scrollTo(block) {
    if (!block || this.element.scrollWidth <= this.element.clientWidth) return;
    const left = block.offsetLeft - this.element.clientWidth * SCROLL_ANCHOR;
    this.element.scrollTo({ left, behavior: "instant" });
  }

  /** Where an edge of the timeline would cut a chapter's name, show that the timeline goes on. */
  replaceCutNames() {
    const edges = this.element.getBoundingClientRect();
    const blocks = [...this.track.children];
    // All blocks are measured before any changes, so that the browser lays them out only once.
    const cuts = blocks.map((block) => findCut(block, edges));
    for (const [index, cut] of cuts.entries()) {
      const block = blocks[index];
      if (cut) {
        setAttribute(block, "data-cut", cut.side);
        setAttribute(block, "data-sign", cut.sign);
      } else {
        block.removeAttribute("data-cut");
      }
    }
  }

  /** @param {boolean} isOpenEnded Whether to add a block for the future. */
  _drawBlocks(isOpenEnded) {
    const { track } = this;
    const blockCount = this._chapters.length + (isOpenEnded ? 1 : 0);
    while (track.children.length > blockCount) track.lastChild.remove();
    while (track.children.length < blockCount) {
      track.append(html("div", {}, html("b")));
    }

    for (const [index, chapter] of this._chapters.entries()) {
      this._drawChapter(this._block(index), chapter);
    }
    if (isOpenEnded) {
      fillBlock(this._block(blockCount - 1), {
        kind: "open",
        weight: 1,
        heading: "what comes next",
      });
    }
  }

  /**
   * @param {HTMLElement} block
   * @param {Chapter} chapter
   */
  _drawChapter(block, chapter) {
    const firstCaption = this.film.captions[chapter.first];
    const name = formatPhrase(chapter.name).replace(/\.$/, "");
    let heading = name;
    const fitsViolation = this._namesViolation && name.length <= MAX_VIOLATION_LENGTH;
    if (firstCaption.kind === "violation" && !fitsViolation) heading = "Violation";
    if (isGap(firstCaption)) heading = "time\npasses";
    fillBlock(block, { kind: firstCaption.kind, weight: chapter.seconds, heading });
    setAttribute(block, "title", `${name} · ${formatSeconds(chapter.at)}`);
  }

  _listenToPointer() {
    const { element } = this;
    /** @type {number | null} */
    let pressedAtX = null;
    let isDragging = false;

    element.addEventListener("pointerdown", (event) => {
      if (event.button) return;
      pressedAtX = event.clientX;
      isDragging = false;
    });
    element.addEventListener("pointermove", (event) => {
      // On a touch screen, a drag scrolls the timeline instead of moving the cursor.
      if (pressedAtX === null || event.pointerType === "touch") return;
      if (!isDragging) {
        if (Math.abs(event.clientX - pressedAtX) < DRAG_THRESHOLD_PIXELS) return;
        element.setPointerCapture(event.pointerId);
        isDragging = true;
      }
      this.seek(this._timeAtX(event.clientX));
    });
    element.addEventListener("pointerup", (event) => {
      if (pressedAtX !== null && !isDragging) {
        const chapter = this._chapters[this._indexAtX(event.clientX)];
        this.seek(chapter?.from ?? 0);
      }
      pressedAtX = null;
    });
    element.addEventListener("pointercancel", () => {
      pressedAtX = null;
    });
  }

  /**
   * Return the index of the chapter nearest to the pointer, or -1 if there are no chapters.
   * @param {number} clientX
   */
  _indexAtX(clientX) {
    const index = this._chapters.findIndex((_, i) =>
      clientX < this._block(i).getBoundingClientRect().right
    );
    return index < 0 ? this._chapters.length - 1 : index;
  }

  /** @param {number} clientX */
  _timeAtX(clientX) {
    const index = this._indexAtX(clientX);
    if (index < 0) return 0;
    const { start, seconds } = this._chapters[index];
    const { left, width } = this._block(index).getBoundingClientRect();
    return this.film.timeAt(start + seconds * clamp((clientX - left) / width, 0, 1));
  }
}

/**
 * Return the side on which a block's text would be cut, if any, and the sign to show instead.
 * @param {Element} block
 * @param {DOMRect} edges Those of the timeline.
 */
function findCut(block, edges) {
  // The minimal layout leaves out the name, which then has no rectangle.
  const lines = [...block.firstElementChild.getClientRects()];
  const box = block.getBoundingClientRect();
  const widthInSight = Math.min(box.right, edges.right) - Math.max(box.left, edges.left);
  const fitsWord = widthInSight >= MIN_WIDTH_FOR_WORD;
  if (lines.some(({ left }) => left < edges.left)) {
    return { side: "left", sign: fitsWord ? "‹ earlier" : "‹" };
  }
  if (lines.some(({ right }) => right > edges.right)) {
    return { side: "right", sign: fitsWord ? "later ›" : "›" };
  }
  return null;
}

/**
 * @param {HTMLElement} block
 * @param {{kind: string, weight: number, heading: string}} content `weight` is the block's
 *   share of the track's width.
 */
function fillBlock(block, { kind, weight, heading }) {
  setAttribute(block, "class", `lk-chapter lk-chapter-${kind}`);
  block.style.flexGrow = weight.toFixed(2);
  setText(block.firstChild, inTwoLines(heading));
}

/**
 * Break a chapter's name into at most two lines of similar length. Its block is then made wide
 * enough for them, so that no word is cut.
 * @param {string} name
 */
function inTwoLines(name) {
  if (name.length <= MAX_ONE_LINE_LENGTH) return name;
  const words = name.split(" ");
  const halfLength = name.length / 2;
  let firstLine = words.shift();
  while (words.length > 1 && firstLine.length + words[0].length / 2 < halfLength) {
    firstLine += ` ${words.shift()}`;
  }
  return `${firstLine}\n${words.join(" ")}`;
}
