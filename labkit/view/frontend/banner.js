/* The violation: a line above the picture that leads to it, and what it is about. */
import { html, setChildren } from "./dom.js";
import { formatSeconds } from "./words.js";

/** The nodes and clients that a sentence names. @param {import("./trace.js").Trace} trace @param {string} sentence */
function namedIn(trace, sentence) {
  const words = new Set(sentence.toLowerCase().match(/\w+(?:[.-]\w+)*/g));
  return [...trace.nodes, ...trace.clients].filter((id) => words.has(id.toLowerCase()));
}

/** The nodes and messages that the violation or the outcome of this moment is about.
 * @param {import("./trace.js").Trace} trace
 * @param {import("./types.d.ts").Scene} shown */
export function findMarked(trace, shown) {
  /** @type {{nodes: Set<string>, flights: Set<number>}} */
  const about = { nodes: new Set(), flights: new Set() };
  const [template, headline] = trace.film.outcomeAt(shown.time)?.phrases[0] ?? [];
  if (template === "{}") about.nodes = new Set(namedIn(trace, headline));
  if (!shown.mark) return about;
  const { seq, label, nodes = [] } = shown.mark;
  about.nodes = new Set(
    [namedIn(trace, label), nodes, [trace.node[seq], trace.peer[seq]]].find((ids) => ids.length),
  );
  for (let i = shown.step[0]; i < shown.count; i += 1) {
    if (!about.nodes.has(trace.node[i])) continue;
    if (trace.kind[i] === "send") about.flights.add(i);
    else if (trace.match[i] >= 0) about.flights.add(trace.match[i]);
  }
  return about;
}

export class Banner {
  /** @param {import("./trace.js").Trace} trace @param {(seq: number) => void} onshow */
  constructor(trace, onshow) {
    this.trace = trace;
    this.onshow = onshow;
    this.element = html("div", { class: "lk-banner", role: "status", hidden: true });
  }

  /** @param {import("./types.d.ts").Scene} shown */
  draw(shown) {
    const mark = [shown.mark, ...this.trace.marks].find((one) => one?.kind === "violation");
    this.element.hidden = !mark;
    if (!mark) return;
    const here = mark === shown.mark;
    const key = `${mark.seq} ${here}`;
    if (key === this.key) return;
    this.key = key;
    this.element.classList.toggle("lk-here", here);
    setChildren(
      this.element,
      html("b", {}, here ? "Violated here" : `Violated at ${formatSeconds(mark.time)}`),
      html("span", {}, mark.label),
      here ? null : html("button", {
        type: "button",
        class: "lk-button lk-tiny",
        onclick: () => this.onshow(mark.seq),
      }, "Show"),
    );
  }
}
