/* The chapters of the run, as a line: each as wide as it takes to play. A click goes to a chapter, a drag moves the
   cursor. */
import { html, setAttribute, setChildren, setText } from "./dom.js";
import { isGap } from "./film.js";
import { formatPhrase } from "./words.js";
import { formatSeconds } from "./words.js";

const DRAG = 5; /* pixels that a pointer moves before a click becomes a drag */

export class Timeline {
  /** @param {import("./film.js").Film} film @param {{onseek: (time: number) => void}} handlers */
  constructor(film, { onseek }) {
    this.film = film;
    this.onseek = onseek;
    this.line = html("div", { class: "lk-chapters" });
    this.flags = html("div", { class: "lk-flags", "aria-hidden": "true" });
    this.element = html(
      "div",
      {
        class: "lk-timeline",
        tabindex: 0,
        role: "slider",
        "aria-label": "Time",
        "aria-valuemin": 0,
      },
      this.line,
    );
    /** @type {import("./types.d.ts").Chapter[]} */
    this.chapters = [];
    this.key = "";
    this._pointing();
  }

  _pointing() {
    let from = null;
    let dragging = false;
    this.element.addEventListener("pointerdown", (event) => {
      if (event.button) return;
      from = event.clientX;
      dragging = false;
    });
    this.element.addEventListener("pointermove", (event) => {
      if (from === null || event.pointerType === "touch") return;
      if (!dragging && Math.abs(event.clientX - from) < DRAG) return;
      if (!dragging) this.element.setPointerCapture(event.pointerId);
      dragging = true;
      this.onseek(this.timeAt(event.clientX));
    });
    this.element.addEventListener("pointerup", (event) => {
      if (from !== null && !dragging) this.onseek(this._chapterAt(event.clientX)?.from ?? 0);
      from = null;
    });
    this.element.addEventListener("pointercancel", () => {
      from = null;
    });
  }

  /** @param {number} x  in the window's pixels */
  _place(x) {
    const places = [...this.line.children].slice(0, this.chapters.length);
    const place = places.findIndex((one) => x < one.getBoundingClientRect().right);
    return place < 0 ? places.length - 1 : place;
  }

  _chapterAt(x) {
    return this.chapters[this._place(x)];
  }

  /** The moment at a place on the line. @param {number} x  in the window's pixels */
  timeAt(x) {
    const chapter = this._chapterAt(x);
    if (!chapter) return 0;
    const { left, width } = this.line.children[this._place(x)].getBoundingClientRect();
    return this.film.timeAt(
      chapter.start + chapter.seconds * Math.min(1, Math.max(0, (x - left) / width)),
    );
  }

  /** @param {number} time @param {{now: number, seen: number, open: boolean}} run how far it has come, how far it may
   * be
   *   shown, and whether it can go on */
  draw(time, { now, seen, open }) {
    const { film } = this;
    const key = `${film.captions.length} ${now} ${seen} ${open} ${film.indexAt(time)}`;
    if (key !== this.key) {
      this.key = key;
      this._chapters(time, seen, open);
    }
    const position = film.position(time);
    const here = this.chapters.findLastIndex(({ start }) => start <= position + 1e-9);
    this.chapters.forEach(({ start, seconds: long }, i) => {
      const block = /** @type {HTMLElement} */ (this.line.children[i]);
      block.classList.toggle("lk-current", i === here);
      const part = Math.min(1, Math.max(0, (position - start) / long));
      block.style.setProperty("--lk-part", `${(100 * part).toFixed(1)}%`);
    });
    if (here !== this.here) {
      this.here = here;
      const block = /** @type {HTMLElement} */ (this.line.children[here]);
      if (block && this.element.scrollWidth > this.element.clientWidth) {
        this.element.scrollTo({
          left: block.offsetLeft - this.element.clientWidth * 0.4,
          behavior: "instant",
        });
      }
    }
    const name = this.chapters[here] ? `${formatPhrase(this.chapters[here].name)}, ` : "";
    setAttribute(this.element, "aria-valuemax", Math.max(now, 1e-6).toFixed(3));
    setAttribute(this.element, "aria-valuenow", time.toFixed(3));
    setAttribute(
      this.element,
      "aria-valuetext",
      `${name}${`${formatSeconds(time)} of ${formatSeconds(now)}`}`,
    );
  }

  _chapters(time, seen, open) {
    const { film } = this;
    this.chapters = film.chapters(Math.max(time, seen)).filter(({ from }) => from <= seen);
    const blocks = this.chapters.length + Number(open);
    while (this.line.children.length > blocks) this.line.lastChild.remove();
    while (this.line.children.length < blocks) {
      this.line.append(html("div", {}, html("b"), html("small")));
    }
    this.chapters.forEach((chapter, i) => {
      const block = /** @type {HTMLElement} */ (this.line.children[i]);
      const { kind } = film.captions[chapter.first];
      const name = formatPhrase(chapter.name).replace(/\.$/, "");
      const gap = isGap(film.captions[chapter.first]);
      setAttribute(block, "class", `lk-chapter lk-chapter-${kind}`);
      block.style.flexGrow = chapter.seconds.toFixed(2);
      setText(block.children[0], gap ? formatPhrase(["{}", chapter.name[1] ?? ""]) : name);
      setText(block.children[1], gap ? "" : formatSeconds(chapter.from, 2));
      setAttribute(block, "title", `${name} · ${formatSeconds(chapter.from)}`);
    });
    if (open) {
      const block = /** @type {HTMLElement} */ (this.line.lastChild);
      setAttribute(block, "class", "lk-chapter lk-chapter-open");
      block.style.flexGrow = "1";
      setText(block.children[0], "not yet decided");
      setText(block.children[1], "keep playing, or inject a fault");
    }
  }

  /** Little flags over the line, for bookmarks. @param {{name: string, time: number}[]} list */
  flag(list) {
    const key = `${this.key} ${list.map(({ name, time }) => `${name}${time}`)}`;
    if (key === this.flagged) return;
    this.flagged = key;
    const whole = this.line.scrollWidth;
    setChildren(
      this.flags,
      list.map(({ name, time }) => {
        const position = this.film.position(time);
        const i = this.chapters.findLastIndex(({ start }) => start <= position + 1e-9);
        const block = /** @type {HTMLElement} */ (this.line.children[i]);
        if (!block || !whole) return null;
        const part = Math.min(1, (position - this.chapters[i].start) / this.chapters[i].seconds);
        return html("i", {
          title: name,
          style: `left:${(block.offsetLeft + part * block.offsetWidth).toFixed(1)}px`,
        });
      }),
    );
    if (!this.flags.isConnected) this.line.before(this.flags);
  }
}
