/* The sentence beside the picture: what happens, one line why, and what one would ask now. */
import { causesOf, eventOf, TOGETHER } from "./causes.js";
import { lightUp, relation } from "./causality.js";
import { isGap } from "./film.js";
import { button, html, setChildren, setText } from "./dom.js";
import { formatPhrase } from "./words.js";
import { formatSeconds } from "./words.js";

const LONG = 70; /* letters of a sentence that is set in smaller type */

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
    this.problems = html("p", { class: "lk-problems", role: "alert", hidden: true });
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

  /** What is told at the cursor: a violation there, or else the latest caption. @returns
   * {import("./types.d.ts").Caption | undefined} */
  get caption() {
    const { film, time, scene } = this.player;
    if (scene?.mark?.kind !== "violation") return film.toldAt(time);
    const { label, nodes } = scene.mark;
    if (this.violation?.words[1] !== label || this.violation.from !== time) {
      this.violation = {
        kind: "violation",
        words: ["{}", label],
        nodes,
        from: time,
        to: time,
        seconds: 0,
        weight: 3,
      };
    }
    return /** @type {import("./types.d.ts").Caption} */ (this.violation);
  }

  /** The message that brings about what is told next, or else the first to arrive of those that the story is about;
   * -1 if none is
   * on its way. */
  _message() {
    const { trace, count, film } = this.player;
    const told = [...trace.world(count).flying].filter((seq) => film.labels.has(trace.id[seq]));
    const arrives = (
      seq,
    ) => (trace.match[seq] >= 0 ? trace.time[trace.match[seq]] : trace.due[seq] ?? Infinity);
    const next = film.captions.slice(film.indexAt(this.player.time) + 1).find((caption) =>
      !isGap(caption)
    );
    const brings = told.find((seq) =>
      next && Math.abs(arrives(seq) - (next.at ?? next.from)) < TOGETHER
    );
    return brings ??
      told.reduce((first, seq) => (first < 0 || arrives(seq) < arrives(first) ? seq : first), -1);
  }

  draw() {
    const { film, time, trace, waiting } = this.player;
    const here = film.captions[film.indexAt(time)];
    const { caption } = this;
    const violated = caption?.kind === "violation";
    const outcome = violated ? null : film.outcomeAt(time);
    const message = violated || outcome ? -1 : this._message();
    const key = [film.version, film.indexAt(time), message, waiting, Boolean(outcome)].join();
    if (key === this.key && caption === this.told) return;
    this.key = key;
    setText(this.when, outcome ? "Outcome" : violated ? "" : this._when(here));
    this.element.classList.toggle("lk-violated", violated);
    this.element.classList.toggle("lk-outcome", Boolean(outcome));
    const [words, ...details] = outcome?.phrases.map(formatPhrase) ??
      this._sentences(caption, here);
    const why = details.join(" ");
    this.words.classList.toggle("lk-long", words.length > LONG);
    setText(
      this.words,
      words.replaceAll(" = ", "\u00a0=\u00a0"),
    ); /* no line breaks within "x = 7" */
    setText(this.why, waiting ? "The animation is waiting for the simulation to catch up." : why);
    this.because.hidden = !caption || Boolean(outcome) || eventOf(trace, caption) < 0;
    this.problems.hidden = !film.problems.length;
    setText(this.problems, film.problems.join("\n"));
    this.lost.hidden = message < 0;
    if (message >= 0) {
      setText(
        this.lost.lastChild,
        `What if ${trace.node[message]}'s “${film.labels.get(trace.id[message])}” is lost?`,
      );
    }
    if (this.told !== caption) {
      this.player.causes = [];
      this.explain([]);
    }
    this.told = caption;
  }

  /** The headline and its reason. @param {import("./types.d.ts").Caption | undefined} caption
   * @param {import("./types.d.ts").Caption | undefined} here */
  _sentences(caption, here) {
    const { film, port, trace } = this.player;
    if (caption) return [formatPhrase(caption.words), formatPhrase(caption.why ?? [])];
    if (here && trace.title.endsWith("?")) return [trace.title];
    if (here) return [film.start ? trace.title : formatPhrase(["The run begins."])];
    const hint = port ? "Press play to run the cluster." : "This trace is empty.";
    return ["Nothing has happened yet", hint];
  }

  /** The line above the sentence: that nothing new happens, or the chapter.
   * @param {import("./types.d.ts").Caption | undefined} here */
  _when(here) {
    const { film, time } = this.player;
    if (!here || (!this.caption && time <= film.start)) return "";
    if (isGap(here)) return here === this.caption ? "" : formatPhrase(here.words);
    if (here !== this.caption) return "";
    const name = formatPhrase(
      film.chapters(time).findLast(({ from }) => from <= time)?.name ?? [""],
    );
    return [name, `${name}.`].includes(formatPhrase(here.words)) ? "" : name;
  }

  /** Lists what led to this. @param {import("./types.d.ts").Cause[]} causes  the latest first; none: not any more */
  explain(causes) {
    if (!causes.length && this.more.hidden) return;
    this.more.hidden = !causes.length;
    setChildren(
      this.more,
      [...causes].reverse().map(({ seq, words }) =>
        html(
          "li",
          {},
          button({
            text: words,
            kind: "lk-plain",
            title: "Go to this moment",
            onclick: () => this.player.goTo(seq),
          }),
          html("small", {}, formatSeconds(this.player.trace.time[seq])),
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
    setChildren(
      this.more,
      html(
        "li",
        { class: "lk-note" },
        "A recording cannot be changed. These later events may depend on this message:",
      ),
      came.slice(0, 4).map((caption) => html("li", {}, formatPhrase(caption.words))),
    );
  }

  /** What led to this caption. */
  causes() {
    const seq = this.caption ? eventOf(this.player.trace, this.caption) : -1;
    return seq < 0 ? [] : causesOf(this.player.trace, seq);
  }
}
