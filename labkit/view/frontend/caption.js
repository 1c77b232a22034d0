/* The sentence beside the picture: what happens, one line why, and what one would ask now. */
import { causesOf, eventOf, TOGETHER } from "./causes.js";
import { lightUp, relation } from "./causality.js";
import { isGap } from "./film.js";
import { button, html, refill, setText } from "./dom.js";
import { label, say } from "./language.js";
import { seconds } from "./words.js";

export class CaptionPanel {
  /** @param {import("./player.js").Player} player */
  constructor(player) {
    this.player = player;
    this.when = html("div", { class: "lk-when" });
    this.words = html("p", { class: "lk-words" });
    this.why = html("p", { class: "lk-why" });
    this.because = button({
      text: "Why now?",
      title: "Highlight the causes of this event",
      kind: "lk-ask",
      onclick: () => player.explain(),
    });
    this.lost = button({
      text: "…",
      title: "Drop this message and see what happens",
      kind: "lk-ask",
      onclick: () => player.lose(this._message()),
    });
    this.more = html("ol", { class: "lk-causes-list", hidden: true });
    this.problems = html("p", { class: "lk-problems", role: "alert", translate: "no", hidden: true });
    this.element = html(
      "div",
      { class: "lk-caption" },
      this.when,
      this.words,
      this.why,
      html("div", { class: "lk-asks" }, this.because, this.lost),
      this.more,
      this.problems,
    );
  }

  /** What is told at the cursor. While nothing new happens, what was told last stays. @returns
   * {import("./film.js").Caption | undefined} */
  get caption() {
    const { film, time } = this.player;
    const index = film.indexAt(time);
    return film.captions.slice(0, index + 1).findLast((caption) => !isGap(caption)) ?? film.captions[index];
  }

  /** The message that brings about what is told next, or else the first to arrive of those that the story is about;
   * -1 if none is
   * on its way. */
  _message() {
    const { trace, count, film } = this.player;
    const told = [...trace.world(count).flying].filter((seq) => film.labels.has(trace.id[seq]));
    const arrives = (seq) => (trace.match[seq] >= 0 ? trace.time[trace.match[seq]] : trace.due[seq] ?? Infinity);
    const next = film.captions.slice(film.indexAt(this.player.time) + 1).find((caption) => !isGap(caption));
    const brings = told.find((seq) => next && Math.abs(arrives(seq) - (next.at ?? next.from)) < TOGETHER);
    return brings ?? told.reduce((first, seq) => (first < 0 || arrives(seq) < arrives(first) ? seq : first), -1);
  }

  draw() {
    const { film, time, trace, waiting } = this.player;
    const here = film.captions[film.indexAt(time)];
    const message = this._message();
    const key = [film.version, film.indexAt(time), message, waiting].join();
    if (key === this.key) return;
    this.key = key;
    const { caption } = this;
    setText(this.when, this._when(here));
    this.element.classList.toggle("lk-violated", caption?.kind === "violation");
    const [words, why] = caption
      ? [say(caption.words), caption.why ? say(caption.why) : ""]
      : ["Nothing has happened yet", this._hint()];
    setText(this.words, words.replaceAll(" = ", "\u00a0=\u00a0")); /* no line breaks within "x = 7" */
    setText(this.why, waiting ? "The animation is waiting for the simulation to catch up." : why);
    this.because.hidden = !caption || eventOf(trace, caption) < 0;
    this.problems.hidden = !film.problems.length;
    setText(this.problems, film.problems.join("\n"));
    this.lost.hidden = message < 0;
    if (message >= 0) {
      setText(
        this.lost.lastChild,
        `What if ${trace.node[message]}'s “${label(film.labels.get(trace.id[message]))}” is lost?`,
      );
    }
    if (this.told !== caption) {
      this.player.causes = [];
      this.explain([]);
    }
    this.told = caption;
  }

  _hint() {
    return this.player.port ? "Press play, or run the cluster in a cell: cluster.run(5)." : "This trace is empty.";
  }

  /** The line above the sentence: that nothing new happens, or the chapter.
   * @param {import("./film.js").Caption | undefined} here */
  _when(here) {
    const { film, time } = this.player;
    if (!here) return "";
    if (isGap(here)) return here === this.caption ? "" : say(here.words);
    const name = say(film.chapters(time).findLast(({ from }) => from <= time)?.name ?? [""]);
    return name === say(here.words).replace(/[.。]$/, "") ? "" : name;
  }

  /** Lists what led to this. @param {import("./causes.js").Cause[]} causes  the latest first; none: not any more */
  explain(causes) {
    if (!causes.length && this.more.hidden) return;
    this.more.hidden = !causes.length;
    refill(
      this.more,
      [...causes].reverse().map(({ seq, words }) =>
        html(
          "li",
          {},
          button({ text: words, kind: "lk-plain", title: "Go to this moment", onclick: () => this.player.goTo(seq) }),
          html("small", {}, seconds(this.player.trace.time[seq])),
        )
      ),
    );
  }

  /** What a recording knows of a message that might have been lost: what came of it. @param {number} seq of its send */
  without(seq) {
    const { trace, film } = this.player;
    const light = lightUp(trace, seq);
    const came = film.captions.filter((caption) => {
      const event = caption.kind === "step" ? eventOf(trace, caption) : -1;
      return event > seq && relation(trace, light, event) === "future";
    });
    this.more.hidden = false;
    refill(
      this.more,
      html(
        "li",
        { class: "lk-note" },
        "A recording cannot be changed. These later events may depend on this message:",
      ),
      came.slice(0, 4).map((caption) => html("li", {}, say(caption.words))),
    );
  }

  /** What led to this caption. */
  causes() {
    const seq = this.caption ? eventOf(this.player.trace, this.caption) : -1;
    return seq < 0 ? [] : causesOf(this.player.trace, seq);
  }
}
