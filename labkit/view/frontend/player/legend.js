/* The legends, which explain the symbols of messages and timers. */
import { html, setChildren, svg } from "../base/dom.js";
import { outline } from "../base/glyphs.js";

/** @import { Trace } from "../data/trace.js" */
/** @import { Glyph, Scene } from "../types.d.ts" */

const MAX_MESSAGE_TYPES = 8;
const MAX_TIMER_NAMES = 2;

/** Beside the picture: the types of the messages that it has so far shown without a label. */
export class PictureLegend {
  element = html("div", { class: "lk-picture-legend" });
  /** @type {Set<string>} */
  _types = new Set();
  _drawnKey = "";

  /** @param {Trace} trace */
  constructor(trace) {
    this.trace = trace;
  }

  /**
   * @param {Scene} scene
   * @param {Map<string, Glyph>} glyphs
   */
  draw({ flights }, glyphs) {
    const { story, id: messageIds } = this.trace;
    for (const { seq, name } of flights) {
      const id = messageIds[seq];
      const isLabelled = story.names.has(seq) || story.labels.has(id) ||
        story.drawings.tags.has(id);
      if (!isLabelled) this._types.add(name);
    }
    const key = `${this._types.size} ${glyphs.size}`;
    if (key === this._drawnKey) return;
    this._drawnKey = key;
    setChildren(this.element, messageEntries([...this._types], glyphs));
  }
}

/** Below the views that draw every message as a symbol. */
export class Legend {
  /** @param {Trace} trace */
  constructor(trace) {
    this.trace = trace;
    this.element = html("div", { class: "lk-legend" });
    this.drawnKey = "";
  }

  /**
   * @param {Scene} scene
   * @param {Map<string, Glyph>} glyphs
   */
  draw(scene, glyphs) {
    const types = [...glyphs.keys()];
    const timerNames = scene.nodes.filter((node) => node.timer).map((node) => node.timer.name);
    const timers = [...new Set(timerNames)].slice(0, MAX_TIMER_NAMES);
    const key = `${types} ${timers} ${scene.hidden}`;
    if (key === this.drawnKey) return;
    this.drawnKey = key;

    const entries = messageEntries(types, glyphs);
    if (types.length) {
      const cross = svg("path", { d: "M-5 -5L5 5M5 -5L-5 5", class: "lk-x-sign" });
      entries.push(symbolEntry(cross, "lost"));
    }
    if (timers.length) {
      const arc = svg("path", { d: "M0 -7A7 7 0 1 1 -6.5 -2.5", fill: "none" });
      entries.push(symbolEntry(arc, `timer: ${timers.join(", ")}`));
    }
    if (scene.hidden) {
      const text = scene.hidden === 1
        ? "1 more message in flight is not drawn"
        : `${scene.hidden} more messages in flight are not drawn`;
      entries.push(html("span", { class: "lk-sign lk-muted" }, text));
    }
    setChildren(this.element, entries);
  }
}

/**
 * @param {string[]} types
 * @param {Map<string, Glyph>} glyphs
 */
function messageEntries(types, glyphs) {
  const entries = types
    .slice(0, MAX_MESSAGE_TYPES)
    .map((type) => symbolEntry(messageSymbol(glyphs.get(type)), type));
  const omittedTypes = types.slice(MAX_MESSAGE_TYPES);
  if (omittedTypes.length) {
    const title = omittedTypes.join(", ");
    entries.push(html("span", { class: "lk-sign", title }, `and ${omittedTypes.length} more`));
  }
  return entries;
}

/** @param {Glyph} glyph */
function messageSymbol({ shape, color, hollow }) {
  return svg(
    "g",
    { class: `lk-${color} ${hollow ? "lk-hollow" : ""}` },
    svg("path", { class: "lk-glyph", d: outline(shape, 6) }),
  );
}

/**
 * @param {SVGElement} symbol Centred on the origin.
 * @param {string} text
 */
function symbolEntry(symbol, text) {
  const attributes = { viewBox: "-10 -10 20 20", width: 16, height: 16, "aria-hidden": "true" };
  return html("span", { class: "lk-sign" }, svg("svg", attributes, symbol), text);
}
