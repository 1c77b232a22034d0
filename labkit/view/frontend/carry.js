/* What a node carries, drawn under it: the entries of a log, a queue, registers. Which variable it is, the director
   says. */
import { setAttribute, svg } from "./dom.js";
import { commandOf, entriesOf, NOTHING } from "./entries.js";
import { brief, clip, textWidth } from "./words.js";

const HIGH = 21; /* pixels of a block */
const LETTER = 6.1; /* pixels of a letter in it */
const GAP = 3;
const SMALL = 12; /* pixels of a block without words */

/** @typedef {{text: string, kind: string}} Block */

/** How many a value stands for. @param {any} value */
function amount(value) {
  if (typeof value === "number") return value;
  return value && typeof value === "object" ? Object.keys(value).length : Number(Boolean(value));
}

/** Whether a node has what it is filled for. @param {Object<string, any>} attributes @param
 * {import("./types.d.ts").Carry} carry */
export function holds(attributes, { of, has }) {
  const value = attributes[of];
  if (has === undefined) return amount(value) > 0;
  if (Array.isArray(value)) return value.some((one) => JSON.stringify(one) === JSON.stringify(has));
  return value !== null && typeof value === "object" ? has in value : value === has;
}

/** @param {string} name @param {any} value @param {boolean} changed @returns {Block[]} */
function cellsOf(name, value, changed) {
  const kind = changed ? "lk-block-new" : "lk-block-sure";
  const object = (one) =>
    typeof one === "string" && /^<\w+>$/.test(one); /* a Store, say, whose name says nothing */
  const cell = (label, one) => ({
    text: object(one) ? label : `${label} = ${brief(one, 12)}`,
    kind,
  });
  if (value === undefined) return [];
  if (value === null || typeof value !== "object" || value.$) return [cell(name, value)];
  return Object.entries(value).map(([key, one]) =>
    cell(Array.isArray(value) ? `${name}[${key}]` : key, one)
  );
}

/** What there is to draw, one block a thing. @param {import("./types.d.ts").SceneNode} node @param
 * {import("./types.d.ts").Carry} carry @returns {Block[]} */
function blocksOf({ attributes, record, up, changed }, carry) {
  const state = up ? attributes : record.disk;
  if (carry.kind === "cells" && typeof carry.of === "string" && state[carry.of] === null) {
    return []; /* nothing yet */
  }
  if (carry.keys) {
    return Object.keys(state[carry.of] ?? {}).map((text) => ({ text, kind: "lk-block-sure" }));
  }
  if (carry.kind === "cells") {
    const names = carry.open === undefined ? [] : state[carry.open] ?? [];
    const open = (Array.isArray(names) ? names : Object.keys(names)).map((name) =>
      `${brief(name, 9)}?`
    );
    return [carry.of].flat().flatMap((name) => cellsOf(name, state[name], changed.has(name)))
      .concat(open.map((text) => ({ text, kind: "lk-block-open" })));
  }
  const value = state[carry.of];
  if (carry.kind === "log") {
    const gone = carry.discarded === undefined ? 0 : state[carry.discarded] ?? 0;
    const upto = carry.upto === undefined ? Infinity : (state[carry.upto] ?? 0) - gone;
    const entries = entriesOf(value).map((entry, i) => ({
      text: clip(commandOf(entry), 9),
      kind: i < upto ? "lk-block-sure" : "lk-block-open",
    }));
    return entries.filter(({ text }) =>
      text !== NOTHING
    ); /* a new leader's first entry often has no command */
  }
  return Array.from(
    { length: Math.min(99, amount(value)) },
    () => ({ text: "", kind: "lk-block-sure" }),
  );
}

export class CarryShape {
  constructor() {
    this.element = svg("g", { class: "lk-carry" });
    this.key = "";
  }

  /** @param {import("./types.d.ts").SceneNode} node @param {import("./types.d.ts").Carry | undefined} carry
   * @param {{y: number, room: number, deep: number, small: boolean}} where pixels below the node's middle, how wide
   *   it may be, and
   *   how high */
  draw(node, carry, { y, room, deep, small }) {
    const drawn = carry && carry.kind !== "fill" && carry.kind !== "text";
    const blocks = drawn ? blocksOf(node, carry) : [];
    const key = `${y} ${room} ${deep} ${small} ${blocks.map(({ text, kind }) => text + kind)}`;
    if (key === this.key) return;
    this.key = key;
    setAttribute(this.element, "transform", `translate(0 ${y.toFixed(1)})`);
    if (small || carry?.kind === "queue") {
      this.element.replaceChildren(...this._squares(blocks, room));
    } else {
      const rows = carry?.kind === "cells"
        ? Math.max(1, Math.floor((deep + GAP) / (HIGH + GAP)))
        : 1;
      this.element.replaceChildren(...this._words(blocks, room, rows));
    }
  }

  /** The last blocks that there is room for, in rows, and how many there are before them.
   * @param {Block[]} blocks @param {number} room @param {number} rows */
  _words(blocks, room, rows) {
    const wide = ({ text }) => Math.max(16, textWidth(text) * LETTER + 10);
    /** @type {{blocks: Block[], width: number}[]} from the lowest row up */
    const lines = [{ blocks: [], width: 0 }];
    let left = blocks.length;
    for (; left > 0; left -= 1) {
      const block = blocks[left - 1];
      const line = lines[lines.length - 1];
      const last = lines.length === rows &&
        left > 1; /* the number of those left out needs a place too */
      if (!line.blocks.length || line.width + wide(block) + GAP + (last ? 28 : 0) <= room) {
        line.blocks.unshift(block);
        line.width += wide(block) + GAP;
      } else if (lines.length < rows) lines.push({ blocks: [block], width: wide(block) + GAP });
      else break;
    }
    const top = lines[lines.length - 1];
    if (left) {
      top.blocks.unshift({ text: `+${left}`, kind: "lk-block-more" });
      top.width += wide(top.blocks[0]) + GAP;
    }
    return lines.reverse().flatMap((line, row) => {
      let x = -(line.width - GAP) / 2;
      return line.blocks.map((block) => {
        const width = wide(block);
        const made = svg(
          "g",
          {
            class: `lk-block ${block.kind}`,
            transform: `translate(${x.toFixed(1)} ${row * (HIGH + GAP)})`,
          },
          svg("rect", { width: width.toFixed(1), height: HIGH, rx: 4 }),
          svg("text", { x: (width / 2).toFixed(1), y: HIGH / 2, dy: "0.35em" }, block.text),
        );
        x += width + GAP;
        return made;
      });
    });
  }

  /** Blocks without words, and their number if they are many. @param {Block[]} blocks @param {number} room */
  _squares(blocks, room) {
    const most = Math.max(1, Math.floor((room - 18) / (SMALL + 2)));
    const shown = blocks.slice(-most);
    const number = blocks.length > most;
    let x = -(shown.length * (SMALL + 2) + (number ? 16 : 0)) / 2;
    const squares = shown.map(({ kind }) => {
      const made = svg("rect", {
        class: `lk-block ${kind}`,
        x: x.toFixed(1),
        width: SMALL,
        height: SMALL,
        rx: 2,
      });
      x += SMALL + 2;
      return made;
    });
    if (!number) return squares;
    return [
      ...squares,
      svg(
        "text",
        { class: "lk-count", x: x + 8, y: SMALL / 2, dy: "0.35em" },
        String(blocks.length),
      ),
    ];
  }
}
