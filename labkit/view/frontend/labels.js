/* What messages say, as labels that fly with them. Only the messages that the story is about have one. */
import { setAttribute, svg } from "./dom.js";
import { clip, textWidth } from "./words.js";

const HIGH = 27;
const LETTER = 7.9; /* pixels of a letter */
const SCALES = [[20, 0.7], [
  34,
  0.85,
]]; /* how large a label is among nodes of less than this radius */
const LONGEST = 26; /* letters */
const CLEAR_OF_NODES = 18; /* pixels: votes and a crown stand around a node */
const CLEAR = 4; /* pixels between two labels */

/** @typedef {{x: number, y: number, half: number, scale: number}} Box  a label's middle, and half its width */

export class Labels {
  /** @param {SVGElement} layer */
  constructor(layer) {
    this.layer = layer;
    /** @type {Map<number, any>} seq of the send -> its element */
    this.shown = new Map();
  }

  /** @param {import("./types.d.ts").Flight[]} flights @param {Map<number, string>} words  seq of a send -> what it says
   * @param {Map<string, import("./layout.js").Point>} at @param {number} r @param
   *   {Map<string, import("./types.d.ts").Glyph>} glyphs
   * @param {{width: number, height: number}} size @param {boolean} reducedMotion
   * @returns {Set<number>} the messages that have a label now */
  draw(flights, words, at, r, glyphs, size, reducedMotion) {
    const candidates = flights.filter(({ seq, from, to }) =>
      words.has(seq) && from !== to && at.has(from) && at.has(to)
    );
    /** @type {Box[]} */
    const taken = [];
    const said = new Set();
    const now = new Set();
    const first = (flight) => Number(this.shown.has(flight.seq)); /* who has a label keeps it */
    for (const flight of candidates.sort((a, b) => first(b) - first(a) || a.seq - b.seq)) {
      const text = clip(words.get(flight.seq), LONGEST);
      const key = `${flight.from} ${text}`;
      if (said.has(key)) continue;
      const box = this._place(flight, text, at, r, size, reducedMotion);
      if (
        !box || [...at.values()].some((node) => onNode(box, node, r)) ||
        taken.some((other) => covers(other, box))
      ) {
        continue;
      }
      said.add(key);
      taken.push(box);
      now.add(flight.seq);
      this._show(flight, text, box, glyphs.get(flight.name));
    }
    for (const [seq, element] of this.shown) {
      if (now.has(seq)) continue;
      element.remove();
      this.shown.delete(seq);
    }
    return now;
  }

  /** On the way from one node to the other, and never on one of them. */
  _place({ from, to, progress, lost }, text, at, r, { width, height }, reducedMotion) {
    const [a, b] = [at.get(from), at.get(to)];
    const scale = SCALES.find(([radius]) => r < radius)?.[1] ?? 1;
    const half = scale * (textWidth(text) * LETTER + 24) / 2;
    const length = Math.hypot(b.x - a.x, b.y - a.y) || 1;
    const [ux, uy] = [(b.x - a.x) / length, (b.y - a.y) / length];
    const reach = Math.min(
      half / Math.max(Math.abs(ux), 1e-6),
      scale * HIGH / 2 / Math.max(Math.abs(uy), 1e-6),
    );
    const edge = r + Math.min(CLEAR_OF_NODES, r * 0.5) + reach;
    if (2 * edge > length) return null;
    const along = edge +
      (length - 2 * edge) * (reducedMotion ? 0.5 : lost ? Math.min(progress, 0.9) : progress);
    const kept = (value, most, margin) => Math.min(Math.max(value, margin + 2), most - margin - 2);
    return {
      x: kept(a.x + ux * along, width, half),
      y: kept(a.y + uy * along, height, HIGH / 2),
      half,
      scale,
    };
  }

  /** @param {import("./types.d.ts").Flight} flight @param {string} text @param {Box} box @param
   * {import("./types.d.ts").Glyph} glyph */
  _show({ seq, lost, fading }, text, { x, y, half, scale }, glyph) {
    let element = this.shown.get(seq);
    if (!element) {
      element = svg(
        "g",
        { "data-seq": seq },
        svg("rect", { height: HIGH, y: -HIGH / 2, rx: HIGH / 2 }),
        svg("text", { dy: "0.35em" }),
      );
      this.shown.set(seq, element);
      this.layer.append(element);
    }
    setAttribute(
      element,
      "class",
      `lk-label lk-${glyph?.color ?? "ink"}${glyph?.hollow ? " lk-reply" : ""}${
        lost ? " lk-lost" : ""
      }`,
    );
    setAttribute(
      element,
      "transform",
      `translate(${x.toFixed(1)} ${y.toFixed(1)}) scale(${scale})`,
    );
    setAttribute(element, "opacity", (1 - fading).toFixed(2));
    setAttribute(element.firstChild, "x", (-half / scale).toFixed(1));
    setAttribute(element.firstChild, "width", (2 * half / scale).toFixed(1));
    if (element.lastChild.textContent !== text) element.lastChild.textContent = text;
  }
}

/** @param {Box} box @param {import("./layout.js").Point} node @param {number} r */
function onNode({ x, y, half, scale }, node, r) {
  const [dx, dy] = [
    Math.max(0, Math.abs(node.x - x) - half),
    Math.max(0, Math.abs(node.y - y) - (scale * HIGH) / 2),
  ];
  return Math.hypot(dx, dy) < r + 2;
}

/** @param {Box} a @param {Box} b */
function covers(a, b) {
  return Math.abs(a.x - b.x) < a.half + b.half + CLEAR && Math.abs(a.y - b.y) < HIGH + CLEAR;
}
