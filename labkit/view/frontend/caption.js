/* The sentence beside the picture: what happens, one line why, and what one would ask now. */
import { causesOf, eventOf, TOGETHER } from "./causes.js";
import { lightUp, relation } from "./causality.js";
import { isGap } from "./film.js";
import { button, html, refill, setText } from "./dom.js";
import { label, say } from "./language.js";
import { seconds } from "./words.js";

export class Caption {
  /** @param {import("./player.js").Player} player */
  constructor(player) {
    this.player = player;
    this.when = html("div", { class: "lk-when" });
    this.words = html("p", { class: "lk-words" });
    this.why = html("p", { class: "lk-why" });
    this.because = button({
      text: "Why now?",
      title: "Light up what led to this",
      kind: "lk-ask",
      onclick: () => player.explain(),
    });
    this.lost = button({
      text: "…",
      title: "Lose this message, and see what happens then",
      kind: "lk-ask",
      onclick: () => player.lose(this._message()),
    });
    this.more = html("ol", { class: "lk-causes-list", hidden: true });
    this.element = html(
      "div",
      { class: "lk-caption" },
      this.when,
      this.words,
      this.why,
      html("div", { class: "lk-asks" }, this.because, this.lost),
      this.more,
    );
  }

  /** What is told at the cursor. While nothing new happens, what was told last stays. @returns
   * {import("./film.js").Beat | undefined} */
  get beat() {
    const { film, time } = this.player;
    const index = film.indexAt(time);
    return film.beats.slice(0, index + 1).findLast((beat) => !isGap(beat)) ?? film.beats[index];
  }

  /** The message that brings about what is told next, or else the first to arrive of those that the story is about;
   * -1 if none is
   * on its way. */
  _message() {
    const { trace, count, film } = this.player;
    const told = [...trace.world(count).flying].filter((seq) => film.labels.has(trace.id[seq]));
    const arrives = (seq) => (trace.match[seq] >= 0 ? trace.time[trace.match[seq]] : trace.due[seq] ?? Infinity);
    const next = film.beats.slice(film.indexAt(this.player.time) + 1).find((beat) => !isGap(beat));
    const brings = told.find((seq) => next && Math.abs(arrives(seq) - (next.at ?? next.from)) < TOGETHER);
    return brings ?? told.reduce((first, seq) => (first < 0 || arrives(seq) < arrives(first) ? seq : first), -1);
  }

  draw() {
    const { film, time, trace, waiting } = this.player;
    const here = film.beats[film.indexAt(time)];
    const message = this._message();
    const key = [film.version, film.indexAt(time), message, waiting].join();
    if (key === this.key) return;
    this.key = key;
    const { beat } = this;
    setText(this.when, this._when(here));
    this.element.classList.toggle("lk-violated", beat?.kind === "violation");
    const [words, why] = beat
      ? [say(beat.words), beat.why ? say(beat.why) : ""]
      : ["Nothing has happened yet", this._hint()];
    setText(this.words, words.replaceAll(" = ", "\u00a0=\u00a0")); /* no line breaks within "x = 7" */
    setText(this.why, waiting ? "The cluster is slower than the picture, which waits for it." : why);
    this.because.hidden = !beat || eventOf(trace, beat) < 0;
    this.lost.hidden = message < 0;
    if (message >= 0) {
      setText(
        this.lost.lastChild,
        `What if ${trace.node[message]}'s “${label(film.labels.get(trace.id[message]))}” is lost?`,
      );
    }
    if (this.told !== beat) {
      this.player.causes = [];
      this.explain([]);
    }
    this.told = beat;
  }

  _hint() {
    return this.player.port ? "Press play, or run the cluster in a cell: cluster.run(5)." : "This trace is empty.";
  }

  /** The line above the sentence: that nothing new happens, or the chapter.
   * @param {import("./film.js").Beat | undefined} here */
  _when(here) {
    const { film, time } = this.player;
    if (!here) return "";
    if (isGap(here)) return here === this.beat ? "" : say(here.words);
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
    const came = film.beats.filter((beat) => {
      const event = beat.kind === "step" ? eventOf(trace, beat) : -1;
      return event > seq && relation(trace, light, event) === "future";
    });
    this.more.hidden = false;
    refill(
      this.more,
      html(
        "li",
        { class: "lk-note" },
        "A recording cannot try it. It knows what came after this message, and may have needed it:",
      ),
      came.slice(0, 4).map((beat) => html("li", {}, say(beat.words))),
    );
  }

  /** What led to this beat. */
  causes() {
    const seq = this.beat ? eventOf(this.player.trace, this.beat) : -1;
    return seq < 0 ? [] : causesOf(this.player.trace, seq);
  }
}
