/* One node of the picture: its circle, name, status, timer, votes and badge. */
import { Bubble } from "./bubble.js";
import { CarryShape, isFilled } from "./carry.js";
import { classes, setAttribute, setText, svg } from "./dom.js";
import { CROWN_PATH } from "./glyphs.js";
import { formatPoint, LARGE_RADIUS } from "./layout.js";
import { brief, formatSeconds, textWidth } from "./words.js";

/** @import { Appearance } from "./colours.js" */
/** @import { Carry, Point, SceneNode, Tally } from "./types.d.ts" */

/** A node with a smaller radius, in pixels, shows only its name: no status and no timer. */
const MIN_RADIUS_FOR_DETAILS = 20;

// The text from an animation's `watch` function goes inside the node if it is short enough and the
// node is large enough. Otherwise it goes below the node.
const MAX_LETTERS_INSIDE = 11;
const RADIUS_PER_LETTER = 2.9;

/** The average width of a letter, relative to the font size. */
const LETTER_ASPECT = 0.57;
// Text that would be smaller than this, in pixels, is omitted.
const MIN_NAME_FONT_SIZE = 7.5;
const MIN_DETAIL_FONT_SIZE = 8.4;
/** The size of a name that is needed, although it may not fit in its node. */
const NEEDED_NAME_FONT_SIZE = 9.5;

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
  /** The width available to the text and blocks below the node. */
  width = 0;
  /** How far below the node's centre the blocks may reach. */
  depth = 0;
  _votesKey = "";

  /**
   * @param {string} id
   * @param {(id: string) => void} onactivate Called for a click or the Enter key.
   */
  constructor(id, onactivate) {
    this.id = id;
    this.tooltip = svg("title");
    this.focusRing = svg("circle", { class: "lk-focus" });
    this.timerArc = svg("path", { class: "lk-arc", fill: "none" });
    this.voteRing = svg("g", { class: "lk-pips" });
    this.circle = svg("circle", { class: "lk-ring" });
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
    setAttribute(this.circle, "r", radius);
    setAttribute(this.focusRing, "r", radius + 8);

    const armLength = radius * 0.72;
    setAttribute(
      this.cross,
      "d",
      `M${-armLength} ${-armLength}L${armLength} ${armLength}` +
        `M${armLength} ${-armLength}L${-armLength} ${armLength}`,
    );
    const crownScale = (radius / 30 + 0.1).toFixed(2);
    setAttribute(this.crown, "transform", `translate(0 ${-radius - 2}) scale(${crownScale})`);
    const cornerOffset = radius * 0.78;
    setAttribute(this.badge, "transform", `translate(${formatPoint(cornerOffset, -cornerOffset)})`);
    setAttribute(
      this.checkMark,
      "transform",
      `translate(${formatPoint(-cornerOffset, -cornerOffset)})`,
    );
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
    this._drawTimer(node, context);
    this._drawVotes(context);
    this._drawContents(node, context, status);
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
    const hasRoom = !tally && this.radius >= MIN_RADIUS_FOR_DETAILS;
    let path = "";
    if (hasRoom && timer && timer.fraction > MIN_ARC_TURNS) {
      path = arcPath(this.radius + 5, 0, Math.min(timer.fraction, MAX_ARC_TURNS));
    }
    setAttribute(this.timerArc, "d", path);
  }

  /**
   * Draw a ring with one segment per voter: solid for a vote, dotted for one that is still needed.
   * @param {NodeContext} context
   */
  _drawVotes({ tally, voterCount }) {
    const key = tally ? `${tally.from} ${tally.need} ${voterCount} ${this.radius}` : "";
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
      const path = arcPath(this.radius + 9, i / segmentCount + gap, (i + 1) / segmentCount - gap);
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
    const fitsInside = watchedText.length <= MAX_LETTERS_INSIDE &&
      radius >= RADIUS_PER_LETTER * watchedText.length;
    const textBelow = fitsInside ? "" : watchedText;

    // The text from `watch` replaces the node's own label, but not its term.
    const isLabelReplaced = watchedText && !node.label.startsWith("term");
    const details = [];
    if (status && status !== textBelow) details.push(status);
    if (node.up && node.label && node.label !== status && !isLabelReplaced) {
      details.push(node.label);
    }
    this._drawTextInside(details, watchedText ? "" : node.short, needsName);

    const fontSizeBelow = textBelow ? Math.max(10, fittingFontSize(textBelow, 14, width)) : 0;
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
    const { radius } = this;
    /** @param {string} text */
    const detailSize = (text) => fittingFontSize(text, Math.min(13, radius * 0.31), radius * 1.66);

    /** @type {string[]} */
    let lines = [];
    if (radius >= MIN_RADIUS_FOR_DETAILS) {
      lines = details.filter((text) => detailSize(text) >= MIN_DETAIL_FONT_SIZE);
      if (!lines.length && fallback) lines = [fallback];
    }

    // The name moves up by this many line heights for no, one or two details.
    const nameShift = [0, 0.45, 0.85][lines.length];
    const lineHeight = radius * 0.36;
    const nameY = -lineHeight * nameShift;
    const nameSize = fittingFontSize(this.id, Math.min(20, radius * 0.46), radius * 1.72);
    const sizeIfCramped = needsName ? NEEDED_NAME_FONT_SIZE : 0;
    drawTextLine(this.name, this.id, {
      size: nameSize >= MIN_NAME_FONT_SIZE ? nameSize : sizeIfCramped,
      y: nameY,
    });

    for (const [i, element] of this.detailLines.entries()) {
      const text = lines[i] ?? "";
      const y = nameY + lineHeight * (i + 1.08);
      drawTextLine(element, text, { size: text ? detailSize(text) : 0, y });
    }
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
    setAttribute(this.badgeCircle, "r", 5 + 3 * Math.max(1, text.length));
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
  if (appearance.text) return appearance.text.length > MAX_LETTERS_INSIDE ? "" : appearance.text;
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
 * Return the largest font size, up to `maxSize`, at which a text fits into a width.
 * @param {string} text
 * @param {number} maxSize
 * @param {number} width
 */
function fittingFontSize(text, maxSize, width) {
  return Math.min(maxSize, width / (LETTER_ASPECT * textWidth(text)));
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
 * Return the SVG path of an arc around the origin.
 * @param {number} radius
 * @param {number} from In turns, clockwise from the top.
 * @param {number} to
 */
function arcPath(radius, from, to) {
  /** @param {number} turns */
  const pointAt = (turns) => {
    const angle = 2 * Math.PI * turns;
    return `${(radius * Math.sin(angle)).toFixed(2)} ${(-radius * Math.cos(angle)).toFixed(2)}`;
  };
  const largeArcFlag = to - from > 0.5 ? 1 : 0;
  return `M${pointAt(from)}A${radius} ${radius} 0 ${largeArcFlag} 1 ${pointAt(to)}`;
}
