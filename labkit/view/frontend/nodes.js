/* One node of the picture: its circle, name, status, timer, votes and badge. */
import { Bubble } from "./bubble.js";
import { CarryShape, isFilled } from "./carry.js";
import { classes, setAttribute, setText, svg } from "./dom.js";
import { CROWN_PATH } from "./glyphs.js";
import { formatPoint, LARGE_RADIUS } from "./layout.js";
import { measureText, MIN_FONT_SIZE } from "./measure.js";
import { inscribe } from "./node_text.js";
import { clamp } from "./numbers.js";
import { brief, formatSeconds } from "./words.js";

/** @import { Appearance } from "./colours.js" */
/** @import { Inscription } from "./node_text.js" */
/** @import { Carry, Point, SceneNode, Tally } from "./types.d.ts" */

/** A node with a smaller radius, in pixels, shows no timer. */
const MIN_RADIUS_FOR_TIMER = 20;

/** The text from an animation's `watch` function goes below the node if it does not fit inside. */
const MAX_FONT_SIZE_BELOW = 14;
const FONT_WEIGHT_BELOW = 650;

// The limits of a timer's arc, in turns. A shorter one would be a dot, and SVG cannot draw a full
// turn as one arc.
const MIN_ARC_TURNS = 0.004;
const MAX_ARC_TURNS = 0.9999;

/**
 * What the picture knows about a node besides its state.
 * @typedef {object} NodeContext
 * @property {boolean} isSelected
 * @property {boolean} isPicked Whether the reader has picked it for one side of a new partition.
 * @property {boolean} isMarked Whether the violation is about it.
 * @property {boolean} isCause Whether it took one of the steps that are shown as causes.
 * @property {boolean} needsName Whether its name is drawn even if it does not fit.
 * @property {string | undefined} pendingText Such as "crashing…".
 * @property {string} sideLetter Its side of the partition, if the sides' hulls overlap.
 * @property {Tally | undefined} tally Its votes, if it is collecting any.
 * @property {number} voterCount
 * @property {string | undefined} votedFor
 * @property {Appearance} appearance
 * @property {Carry | undefined} carry
 */

export class NodeShape {
  radius = 0;
  /** More than the radius if the node is stretched to hold its text. */
  halfWidth = 0;
  /** The width available to the text and blocks below the node. */
  width = 0;
  /** How far below the node's centre the blocks may reach. */
  depth = 0;
  _votesKey = "";
  _textKey = "";
  /** @type {string[]} The texts that fit inside the node. */
  _textsInside = [];

  /**
   * @param {string} id
   * @param {(id: string) => void} onactivate Called for a click or the Enter key.
   */
  constructor(id, onactivate) {
    this.id = id;
    this.tooltip = svg("title");
    this.focusRing = svg("ellipse", { class: "lk-focus" });
    this.timerArc = svg("path", { class: "lk-arc", fill: "none" });
    this.voteRing = svg("g", { class: "lk-pips" });
    this.circle = svg("ellipse", { class: "lk-ring" });
    this.crown = svg("path", { class: "lk-crown", d: CROWN_PATH });
    this.cross = svg("path", { class: "lk-cross" });
    this.name = svg("text", { class: "lk-name", dy: "0.35em" });
    this.detailLines = [
      svg("text", { class: "lk-sub", dy: "0.35em" }),
      svg("text", { class: "lk-third", dy: "0.35em" }),
    ];
    this.carry = new CarryShape();
    this.textBelow = svg("text", { class: "lk-state", dy: "0.35em" });
    this.badgeCircle = svg("circle", { r: 8 });
    this.badgeText = svg("text", { dy: "0.35em" });
    this.badge = svg("g", { class: "lk-badge" }, this.badgeCircle, this.badgeText);
    this.checkMark = svg(
      "g",
      { class: "lk-tick" },
      svg("circle", { r: 8 }),
      svg("path", { d: "M-4 0l3 3l5 -6" }),
    );
    this.bubble = new Bubble();

    this.body = svg(
      "g",
      { class: "lk-node", tabindex: 0, role: "button", "data-node": id },
      [this.tooltip, this.focusRing, this.timerArc, this.voteRing],
      [this.circle, this.crown, this.cross, this.name, this.detailLines],
      [this.carry.element, this.textBelow, this.badge, this.checkMark],
    );
    this.body.addEventListener("click", (event) => {
      event.stopPropagation();
      onactivate(id);
    });
    this.body.addEventListener("keydown", (event) => {
      if (event.key !== "Enter") return;
      event.preventDefault();
      onactivate(id);
    });
  }

  /** @param {{centre: Point, radius: number, width: number, depth: number}} placement */
  place({ centre, radius, width, depth }) {
    this.radius = radius;
    this.width = width;
    this.depth = depth;
    setAttribute(this.body, "transform", `translate(${formatPoint(centre.x, centre.y)})`);
    const crownScale = (radius / 30 + 0.1).toFixed(2);
    setAttribute(this.crown, "transform", `translate(0 ${-radius - 2}) scale(${crownScale})`);
  }

  /**
   * Fit the outline, the cross and the marks in the corners around the text.
   * @param {Inscription} inscription
   */
  _drawOutline({ halfWidth, halfHeight }) {
    const { radius } = this;
    this.halfWidth = halfWidth;
    setAttribute(this.circle, "rx", halfWidth.toFixed(1));
    setAttribute(this.circle, "ry", radius);
    setAttribute(this.focusRing, "rx", (halfWidth + 8).toFixed(1));
    setAttribute(this.focusRing, "ry", radius + 8);
    setAttribute(this.cross, "d", crossPath(radius, halfHeight));

    // A badge must not reach down to the name.
    const cornerX = halfWidth * 0.78;
    const cornerY = -Math.max(radius * 0.78, halfHeight + 6);
    setAttribute(this.badge, "transform", `translate(${formatPoint(cornerX + 2, cornerY)})`);
    setAttribute(this.checkMark, "transform", `translate(${formatPoint(-cornerX, cornerY)})`);
  }

  /**
   * @param {SceneNode} node
   * @param {NodeContext} context
   */
  draw(node, context) {
    this.body.style.display = node.record.member ? "" : "none";
    setAttribute(this.body, "class", nodeClasses(node, context));
    setAttribute(this.body, "data-colour", context.appearance.colour ?? "");

    const status = statusOf(node, context);
    this._drawDescriptions(node, context, status);
    this._drawContents(node, context, status);
    this._drawTimer(node, context);
    this._drawVotes(context);
    this._drawBadge(node, context);
  }

  /**
   * Set the tooltip and the text for screen readers.
   * @param {SceneNode} node
   * @param {NodeContext} context
   * @param {string} status
   */
  _drawDescriptions(node, { pendingText, tally, votedFor, appearance }, status) {
    const description = describeNode(node);
    const activity = pendingText || tally || votedFor ? status : appearance.text;
    setAttribute(this.body, "aria-label", activity ? `${description}, ${activity}` : description);

    const { timer } = node;
    const timerLine = timer ? `\n${timer.name} in ${formatSeconds(timer.left)}` : "";
    setText(this.tooltip, description + timerLine);
  }

  /**
   * Draw the remaining part of the timer as an arc, unless the ring of votes takes its place.
   * @param {SceneNode} node
   * @param {NodeContext} context
   */
  _drawTimer({ timer }, { tally }) {
    const hasRoom = !tally && this.radius >= MIN_RADIUS_FOR_TIMER;
    let path = "";
    if (hasRoom && timer && timer.fraction > MIN_ARC_TURNS) {
      path = arcPath(this, 5, 0, Math.min(timer.fraction, MAX_ARC_TURNS));
    }
    setAttribute(this.timerArc, "d", path);
  }

  /**
   * Draw a ring with one segment per voter: solid for a vote, dotted for one that is still needed.
   * @param {NodeContext} context
   */
  _drawVotes({ tally, voterCount }) {
    const size = `${this.radius} ${this.halfWidth}`;
    const key = tally ? `${tally.from} ${tally.need} ${voterCount} ${size}` : "";
    if (key === this._votesKey) return;
    this._votesKey = key;
    this.voteRing.replaceChildren();
    if (!tally) return;

    const segmentCount = Math.max(voterCount, tally.need);
    const gap = Math.min(0.022, 0.25 / segmentCount); // In turns, at each end of a segment.
    for (let i = 0; i < segmentCount; i += 1) {
      let segmentClass = "lk-pip";
      if (i < tally.from.length) segmentClass = "lk-pip-has";
      else if (i < tally.need) segmentClass = "lk-pip-needs";
      const path = arcPath(this, 9, i / segmentCount + gap, (i + 1) / segmentCount - gap);
      this.voteRing.append(svg("path", { class: segmentClass, d: path }));
    }
  }

  /**
   * Draw the text inside the node, and below it either the text from `watch` or the blocks.
   * @param {SceneNode} node
   * @param {NodeContext} context
   * @param {string} status
   */
  _drawContents(node, { appearance, carry, needsName }, status) {
    const { radius, width } = this;
    const watchedText = appearance.text ?? "";

    // The text from `watch` replaces the node's own label, but not its term.
    const isLabelReplaced = watchedText && !node.label.startsWith("term");
    const details = [];
    if (status) details.push(status);
    if (node.up && node.label && node.label !== status && !isLabelReplaced) {
      details.push(node.label);
    }
    this._drawTextInside(details, watchedText ? "" : node.short, needsName);

    const textBelow = this._textsInside.includes(watchedText) ? "" : watchedText;
    const fittingSize = width / measureText(textBelow, 1, FONT_WEIGHT_BELOW);
    const fontSizeBelow = textBelow ? clamp(fittingSize, MIN_FONT_SIZE, MAX_FONT_SIZE_BELOW) : 0;
    drawTextLine(this.textBelow, textBelow, { size: fontSizeBelow, y: radius + 14 });

    const blocksTop = radius + (radius > LARGE_RADIUS ? 13 : 7);
    this.carry.draw(node, textBelow ? undefined : carry, {
      top: blocksTop,
      width,
      height: this.depth - blocksTop,
      isSmall: radius < LARGE_RADIUS + 1,
    });
  }

  /**
   * Draw the name, and below it the details that fit at a readable size.
   * @param {string[]} details At most two.
   * @param {string} fallback A shorter text, which is drawn if no detail fits.
   * @param {boolean} needsName
   */
  _drawTextInside(details, fallback, needsName) {
    const room = { radius: this.radius, width: this.width, needsName };
    const key = JSON.stringify([details, fallback, room]);
    if (key === this._textKey) return;
    this._textKey = key;

    let inscription = inscribe(this.id, details, room);
    if (inscription.lines.length === 1 && fallback) {
      inscription = inscribe(this.id, [fallback], room);
    }
    this._textsInside = inscription.lines.map(({ text }) => text);
    for (const [i, element] of [this.name, ...this.detailLines].entries()) {
      const line = inscription.lines[i] ?? { text: "", size: 0, y: 0 };
      drawTextLine(element, line.text, line);
    }
    this._drawOutline(inscription);
  }

  /**
   * @param {SceneNode} node
   * @param {NodeContext} context
   */
  _drawBadge(node, { sideLetter }) {
    const text = node.error ? "!" : sideLetter || node.badge;
    const isOwnBadge = !node.error && !sideLetter;
    const badgeClasses = classes("lk-badge", node.error && "lk-alarm", isOwnBadge && "lk-own");
    this.badge.style.display = text ? "" : "none";
    setAttribute(this.badge, "class", badgeClasses);
    setAttribute(this.badgeCircle, "r", 5.5 + 3.5 * Math.max(1, text.length));
    setText(this.badgeText, text);
  }
}

/**
 * @param {SceneNode} node
 * @param {NodeContext} context
 */
function nodeClasses(node, context) {
  const { carry } = context;
  return classes(
    `lk-node lk-${node.look}`,
    node.paused && "lk-paused",
    context.isSelected && "lk-selected",
    context.isMarked && "lk-marked",
    context.isCause && "lk-lit",
    context.isPicked && "lk-ticked",
    context.pendingText && "lk-pending",
    node.error && "lk-failed",
    context.tally && "lk-standing",
    carry?.kind === "fill" && node.up && isFilled(node.attributes, carry) && "lk-holding",
  );
}

/**
 * Describe a node for screen readers and for its tooltip.
 * @param {SceneNode} node
 */
function describeNode(node) {
  const parts = [node.id];
  if (node.look === "down") {
    parts.push(node.error ? `crashed with an error: ${node.error.error}` : "crashed");
  } else if (node.look === "new") {
    parts.push("not started");
  } else {
    if (node.role) parts.push(node.role);
    if (node.label) parts.push(node.label);
    if (node.badge) parts.push(`badge ${node.badge}`);
    if (node.paused) parts.push("paused");
  }
  if (node.note) parts.push(`notes: ${node.note}`);
  return parts.join(", ");
}

/**
 * Say in a word or two what a node is doing.
 * @param {SceneNode} node
 * @param {NodeContext} context
 */
function statusOf(node, { pendingText, tally, votedFor, carry, appearance }) {
  if (pendingText) return pendingText;
  if (node.look === "down") return node.error ? "error" : "crashed";
  if (node.look === "new") return "";
  if (node.paused) return "paused";
  if (appearance.text) return appearance.text;
  if (tally) return `${tally.from.length} of ${tally.need} votes`;
  if (votedFor) return `voted ${votedFor}`;
  return carriedText(node, carry) ?? node.role ?? "";
}

/**
 * Return the attribute that a node shows as text, such as "round 3", or null if it has none. The
 * term does not count, because the node's label shows it.
 * @param {SceneNode} node
 * @param {Carry | undefined} carry
 */
function carriedText(node, carry) {
  if (carry?.kind !== "text" || carry.of === "term") return null;
  const attribute = String(carry.of);
  const value = node.attributes[attribute];
  if (value == null || value === "") return null;

  const name = attribute.replaceAll("_", " ");
  if (typeof value === "boolean") return `${name}: ${value ? "yes" : "no"}`;
  return `${name} ${brief(value, 10)}`;
}

/**
 * Return the SVG path of a cross whose middle is left out, so that the text can be read.
 * @param {number} radius
 * @param {number} gap Half the height of the text.
 */
function crossPath(radius, gap) {
  const outer = Math.max(radius * 0.86, gap + 6);
  const arms = [[1, 1], [1, -1], [-1, 1], [-1, -1]].map(([x, y]) =>
    `M${formatPoint(x * gap, y * gap)}L${formatPoint(x * outer, y * outer)}`
  );
  return arms.join("");
}

/**
 * @param {SVGTextElement} element
 * @param {string} text
 * @param {{size: number, y: number}} options A font size of 0 hides the line.
 */
function drawTextLine(element, text, { size, y }) {
  element.toggleAttribute("hidden", !size);
  setText(element, size ? text : "");
  setAttribute(element, "y", y.toFixed(1));
  setAttribute(element, "font-size", size.toFixed(1));
}

/**
 * Return the SVG path of an arc around a node.
 * @param {{radius: number, halfWidth: number}} node
 * @param {number} distance From the node's outline.
 * @param {number} from In turns, clockwise from the top.
 * @param {number} to
 */
function arcPath({ radius, halfWidth }, distance, from, to) {
  const radiusX = halfWidth + distance;
  const radiusY = radius + distance;
  /** @param {number} turns */
  const pointAt = (turns) => {
    const angle = 2 * Math.PI * turns;
    return `${(radiusX * Math.sin(angle)).toFixed(2)} ${(-radiusY * Math.cos(angle)).toFixed(2)}`;
  };
  const largeArcFlag = to - from > 0.5 ? 1 : 0;
  return `M${pointAt(from)}A${radiusX} ${radiusY} 0 ${largeArcFlag} 1 ${pointAt(to)}`;
}
