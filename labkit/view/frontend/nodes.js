/* One node of the picture: its role by shape and word, its term, its timer's arc, its note, its badge. */
import { setAttribute, setText, svg } from "./dom.js";
import { CarryShape, holds } from "./carry.js";
import { brief, clip, textWidth } from "./words.js";

const CROWN = "M-13 0L-15 -11L-6.5 -5L0 -14L6.5 -5L15 -11L13 0Z";
const INSIDE =
  11; /* letters of a watched state that fit into a node; a longer text stands below it */

/** A piece of a circle, clockwise from the top. @param {number} r @param {number} from @param {number} to parts of a
 * turn */
function arcPath(r, from, to) {
  const point = (part) =>
    `${(r * Math.sin(2 * Math.PI * part)).toFixed(2)} ${
      (-r * Math.cos(2 * Math.PI * part)).toFixed(2)
    }`;
  return `M${point(from)}A${r} ${r} 0 ${to - from > 0.5 ? 1 : 0} 1 ${point(to)}`;
}

/** How a node is told aloud. @param {import("./types.d.ts").SceneNode} node */
export function spoken(node) {
  const parts = [node.id];
  if (node.look === "down") {
    parts.push(node.error ? `crashed with an error: ${node.error.error}` : "crashed");
  } else if (node.look === "new") parts.push("not started");
  else {
    if (node.role) parts.push(node.role);
    if (node.label) parts.push(node.label);
    if (node.badge) parts.push(`badge ${node.badge}`);
    if (node.paused) parts.push("paused");
  }
  if (node.note) parts.push(`notes: ${node.note}`);
  return parts.join(", ");
}

/** What a node does now, in a word or two. @param {import("./types.d.ts").SceneNode} node @param {Extra} extra */
function statusOf(node, { ballot, voted, carry, state }) {
  if (node.look === "down") return node.error ? "error" : "crashed";
  if (node.look === "new") return "";
  if (node.paused) return "paused";
  if (state.text) return state.text.length > INSIDE ? "" : state.text;
  if (ballot) return `${ballot.from.length} of ${ballot.need} votes`;
  if (voted) return `voted ${voted}`;
  if (
    carry?.kind === "text" && carry.of !== "term" &&
    ![null, undefined, ""].includes(node.attributes[carry.of])
  ) {
    const [name, value] = [carry.of.replaceAll("_", " "), node.attributes[carry.of]];
    return typeof value === "boolean"
      ? `${name}: ${value ? "yes" : "no"}`
      : `${name} ${brief(value, 10)}`;
  }
  return node.role ?? "";
}

/**
 * @typedef {object} Extra  what the picture knows of a node beside its state
 * @property {boolean} selected
 * @property {boolean} ticked
 * @property {string | undefined} pending  the word for what was asked of it
 * @property {boolean} marked  the violation is about it
 * @property {boolean} lit  it is among the causes that are shown
 * @property {string} side  its side of a partition, where they overlap
 * @property {{from: string[], need: number} | undefined} ballot  the votes that it has
 * @property {string | undefined} voted  for whom it voted
 * @property {import("./colours.js").State} state
 * @property {number} voters
 * @property {import("./types.d.ts").Carry | undefined} carry
 */

export class NodeShape {
  /** @param {string} id @param {{onopen: (id: string) => void}} handlers */
  constructor(id, { onopen }) {
    this.id = id;
    this.arc = svg("path", { class: "lk-arc", fill: "none" });
    this.pips = svg("g", { class: "lk-pips" });
    this.ring = svg("circle", { class: "lk-ring" });
    this.focus = svg("circle", { class: "lk-focus" });
    this.crown = svg("path", { class: "lk-crown", d: CROWN });
    this.cross = svg("path", { class: "lk-cross" });
    this.name = svg("text", { class: "lk-name", dy: "0.35em" });
    this.sub = svg("text", { class: "lk-sub", dy: "0.35em" });
    this.third = svg("text", { class: "lk-third", dy: "0.35em" });
    this.state = svg("text", { class: "lk-state", dy: "0.35em" });
    this.carry = new CarryShape();
    this.badge = svg(
      "g",
      { class: "lk-badge" },
      svg("circle", { r: 8 }),
      svg("text", { dy: "0.35em" }),
    );
    this.tick = svg(
      "g",
      { class: "lk-tick" },
      svg("circle", { r: 8 }),
      svg("path", { d: "M-4 0l3 3l5 -6" }),
    );
    this.title = svg("title");
    this.body = svg(
      "g",
      {
        class: "lk-node",
        tabindex: 0,
        role: "button",
        "data-node": id,
        onclick: (event) => {
          event.stopPropagation();
          onopen(id);
        },
        onkeydown: (event) => {
          if (event.key === "Enter") {
            event.preventDefault();
            onopen(id);
          }
        },
      },
      [
        this.title,
        this.focus,
        this.arc,
        this.pips,
        this.ring,
        this.crown,
        this.cross,
        this.name,
        this.sub,
        this.third,
      ],
      [this.carry.element, this.state, this.badge, this.tick],
    );
    this.bubble = svg(
      "g",
      { class: "lk-bubble", "pointer-events": "none" },
      svg("path"),
      svg("text", { dy: "0.35em" }),
    );
    this.bubble.style.display = "none";
  }

  /** @param {{x: number, y: number}} at @param {number} r @param {number} room pixels that it may be wide, with what
   * it carries
   * @param {number} reach  pixels from its middle that it may reach down */
  move(at, r, room, reach) {
    this.room = room;
    this.reach = reach;
    this.r = r;
    this.at = at;
    setAttribute(this.body, "transform", `translate(${at.x.toFixed(1)} ${at.y.toFixed(1)})`);
    setAttribute(this.ring, "r", r);
    setAttribute(this.focus, "r", r + 8);
    const k = r * 0.72;
    setAttribute(this.cross, "d", `M${-k} ${-k}L${k} ${k}M${k} ${-k}L${-k} ${k}`);
    setAttribute(
      this.crown,
      "transform",
      `translate(0 ${-r - 2}) scale(${(r / 30 + 0.1).toFixed(2)})`,
    );
    setAttribute(
      this.badge,
      "transform",
      `translate(${(r * 0.78).toFixed(1)} ${(-r * 0.78).toFixed(1)})`,
    );
    setAttribute(
      this.tick,
      "transform",
      `translate(${(-r * 0.78).toFixed(1)} ${(-r * 0.78).toFixed(1)})`,
    );
  }

  /** @param {import("./types.d.ts").SceneNode} node @param {Extra} extra */
  draw(node, extra) {
    const { selected, ticked, pending, marked, lit, side, ballot, carry, state } = extra;
    const { r } = this;
    const flags = [
      selected && "selected",
      marked && "marked",
      lit && "lit",
      ticked && "ticked",
      pending && "pending",
      node.error && "failed",
      ballot && "standing",
      carry?.kind === "fill" && node.up && holds(node.attributes, carry) && "holding",
    ];
    setAttribute(
      this.body,
      "class",
      `lk-node lk-${node.look} ${flags.filter(Boolean).map((flag) => `lk-${flag}`).join(" ")}`,
    );
    setAttribute(this.body, "data-colour", state.colour ?? "");
    const status = pending ?? statusOf(node, extra);
    const aloud = pending || ballot || extra.voted ? status : state.text;
    setAttribute(this.body, "aria-label", `${spoken(node)}${aloud ? `, ${aloud}` : ""}`);
    setText(
      this.title,
      `${spoken(node)}${
        node.timer ? `\n${node.timer.name} in ${node.timer.left.toFixed(3)} s` : ""
      }`,
    );
    this._arc(ballot || r < 20 ? 0 : node.timer?.fraction ?? 0);
    this._pips(ballot, extra.voters);
    const below = state.text && (state.text.length > INSIDE || r < 2.9 * state.text.length)
      ? state.text
      : "";
    const label = node.up && node.label !== status && (!state.text || node.label.startsWith("term"))
      ? node.label
      : "";
    this._words(below && status === below ? "" : status, label, state.text ? "" : node.short);
    this._line(
      this.state,
      below,
      below ? Math.max(10, this._size(below, 14, this.room)) : 0,
      r + 14,
    );
    const y = r + (r > 26 ? 13 : 7);
    this.carry.draw(node, below ? undefined : carry, {
      y,
      room: this.room,
      deep: this.reach - y,
      small: r < 27,
    });
    const badge = node.error ? "!" : side || node.badge;
    this.badge.style.display = badge ? "" : "none";
    setAttribute(this.badge, "class", `lk-badge ${node.error ? "lk-alarm" : side ? "" : "lk-own"}`);
    setAttribute(this.badge.children[0], "r", badge.length > 1 ? 5 + 3 * badge.length : 8);
    setText(this.badge.children[1], badge);
    this.note = node.note;
  }

  /** The name, and below it as much as there is room for. @param {string} status @param {string} label @param
   * {string} short */
  _words(status, label, short) {
    const { r } = this;
    const name = this._size(this.id, Math.min(20, r * 0.46), r * 1.72);
    const below = r < 20 ? [] : [status, label].filter(Boolean);
    const sizes = below.map((text) => this._size(text, Math.min(13, r * 0.31), r * 1.66));
    const lines = below.filter((_, i) => sizes[i] >= 8.4);
    if (!lines.length && short && r >= 20) lines.push(short);
    const step = r * 0.36;
    const top = lines.length ? -step * (lines.length === 1 ? 0.45 : 0.85) : 0;
    this._line(this.name, this.id, name >= 7.5 ? name : 0, top);
    [this.sub, this.third].forEach((element, i) => {
      const text = lines[i] ?? "";
      const size = text ? this._size(text, Math.min(13, r * 0.31), r * 1.66) : 0;
      this._line(element, text, size, top + step * (i + 1.08));
    });
  }

  /** The size at which a text fits. @param {string} text @param {number} most @param {number} room  pixels */
  _size(text, most, room) {
    return Math.min(most, room / (0.57 * textWidth(text)));
  }

  /** @param {Element} element @param {string} text @param {number} size  pixels; 0: not at all @param {number} y */
  _line(element, text, size, y) {
    element.toggleAttribute("hidden", !size);
    setText(element, size ? text : "");
    setAttribute(element, "y", y.toFixed(1));
    setAttribute(element, "font-size", size.toFixed(1));
  }

  /** @param {number} fraction of the timer that is left */
  _arc(fraction) {
    setAttribute(
      this.arc,
      "d",
      fraction <= 0.004
        ? ""
        : arcPath(this.r + (this.r < 20 ? 3 : 5), 0, Math.min(fraction, 0.9999)),
    );
  }

  /** A piece of a ring for each voter: filled with a vote, dotted where one is still needed. @param {Extra["ballot"]}
   * ballot @param {number} voters */
  _pips(ballot, voters) {
    const key = ballot ? `${ballot.from} ${ballot.need} ${voters} ${this.r}` : "";
    if (key === this.pipsKey) return;
    this.pipsKey = key;
    const count = Math.max(voters, ballot?.need ?? 0);
    const gap = Math.min(0.022, 0.25 / Math.max(1, count));
    this.pips.replaceChildren(...Array.from({ length: ballot ? count : 0 }, (_, i) => {
      const kind = i < ballot.from.length
        ? "lk-pip-has"
        : i < ballot.need
        ? "lk-pip-needs"
        : "lk-pip";
      return svg("path", {
        class: kind,
        d: arcPath(this.r + 9, i / count + gap, (i + 1) / count - gap),
      });
    }));
  }

  /** Says the note, where the bubble covers the least. @param {{x: number, y: number}[]} others @param {number} width
   * @param {number} height */
  say(others, width, height) {
    this.bubble.style.display = this.note ? "" : "none";
    if (!this.note) return;
    const text = clip(this.note, 34);
    const key = `${text} ${this.at.x} ${this.at.y} ${width}`;
    if (key === this.said) return;
    this.said = key;
    const half = (text.length * 6.1 + 16) / 2;
    const { x, y } = this.at;
    const kept = (value) => Math.min(Math.max(value, half + 2), width - half - 2);
    const spots = [[0, -this.r - 32], [0, this.r + 34], [half + this.r + 10, 0], [
      -half - this.r - 10,
      0,
    ], [
      half * 0.8,
      -this.r - 32,
    ], [-half * 0.8, -this.r - 32]];
    const covered = (/** @type {number[]} */ [dx, dy]) => {
      const [bx, by] = [kept(x + dx), y + dy];
      const outside =
        Math.abs(bx - x) > half + this.r + 12 || (dy === 0 && Math.abs(bx - x) < half + this.r) ||
          by < 12 ||
          by > height - 12
          ? 3
          : 0;
      return outside +
        others.filter((other) =>
          Math.abs(other.x - bx) < half + this.r && Math.abs(other.y - by) < 12 + this.r
        ).length;
    };
    const [dx, dy] = spots.reduce((best, spot) => (covered(spot) < covered(best) ? spot : best));
    const bx = kept(x + dx);
    const by = y + dy;
    setText(this.bubble.lastChild, text);
    setAttribute(this.bubble, "transform", `translate(${bx.toFixed(1)} ${by.toFixed(1)})`);
    const to = Math.min(Math.max(x - bx, -half + 12), half - 12);
    const above = dy > 0 ? `H${to - 5}L${to} -17L${to + 5} -10` : "";
    const below = dy < 0 ? `H${to + 5}L${to} 17L${to - 5} 10` : "";
    setAttribute(
      this.bubble.firstChild,
      "d",
      `M${-half + 6} -10${above}H${half - 6}q6 0 6 6v8q0 6 -6 6${below}H${
        -half + 6
      }q-6 0 -6 -6v-8q0 -6 6 -6Z`,
    );
  }
}
