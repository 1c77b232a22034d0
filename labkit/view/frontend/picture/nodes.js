/* One node of the picture: its circle, name, status, timer and badge. */
import { boxAround, distanceToBox } from "../base/boxes.js";
import { Bubble } from "./bubble.js";
import { isFilled } from "../data/colours.js";
import { classes, setAttribute, setText, svg } from "../base/dom.js";
import { CROWN_PATH } from "../base/glyphs.js";
import { formatPoint } from "../base/geometry.js";
import { measureText, MIN_FONT_SIZE } from "../base/measure.js";
import { inscribe } from "./node_text.js";
import { clamp } from "../base/numbers.js";
import { brief, formatSeconds } from "../base/words.js";

/** @import { Appearance } from "../data/colours.js" */
/** @import { Inscription } from "./node_text.js" */
/** @import { Box, Carry, Point, SceneNode } from "../types.d.ts" */

/** A node with a smaller radius, in pixels, shows no timer. */
const MIN_RADIUS_FOR_TIMER = 20;

/** The text from an animation's `watch` function goes below the node if it does not fit inside. */
const MAX_FONT_SIZE_BELOW = 14;
const FONT_WEIGHT_BELOW = 650;

// Sizes in pixels.
/** A longer text below a node is set smaller, down to the smallest size. */
const PREFERRED_WIDTH_BELOW = 150;
const TEXT_BELOW_OFFSET = 19;
const TIMER_DISTANCE = 6;
/** The space around a circle for its timer and the ring that marks it. */
const HALO = 9;
/** Which of a node's texts is the widest is only estimated, so it gets this much to spare. */
const WIDTH_ALLOWANCE = 2;
const CROWN_HEIGHT = 14;
const BADGE_HEIGHT = 18;
const BADGE_FONT_WEIGHT = 700;
const BADGE_PADDING = 12;
/** A node's own badge begins this many radii right of its centre, which is clear of the crown. */
const BADGE_OFFSET = 0.62;
/**
 * A node is given room for these statuses, unless the texts to come are known. Both are measured,
 * because a small node omits the longer one but widens for the shorter.
 */
const TYPICAL_STATUSES = ["candidate", "follower"];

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
 * @property {boolean} showsTimer False in a large cluster, and if a countdown stands in for it.
 * @property {boolean} needsName Whether its name is drawn even if it does not fit.
 * @property {string | undefined} pendingText Such as "crashing…".
 * @property {string} sideLetters Its sides of the partition, if the sides are intermingled.
 * @property {string} badge Its own badge, such as "round 2".
 * @property {string} elementsText Its elements in words.
 * @property {Appearance} appearance
 * @property {Carry | undefined} carry
 */

export class NodeShape {
  radius = 0;
  /** More than the radius if the node is stretched to hold its text. */
  halfWidth = 0;
  /** The width available to the node. */
  width = 0;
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
    this.timerTrack = svg("ellipse", { class: "lk-arc-track" });
    this.circle = svg("ellipse", { class: "lk-ring" });
    this.crown = svg("path", { class: "lk-crown", d: CROWN_PATH });
    this.cross = svg("path", { class: "lk-cross" });
    this.name = svg("text", { class: "lk-name", dy: "0.35em" });
    this.detailLines = [
      svg("text", { class: "lk-sub", dy: "0.35em" }),
      svg("text", { class: "lk-third", dy: "0.35em" }),
    ];
    this.textBelow = svg("text", { class: "lk-state", dy: "0.35em" });
    this.badgePlate = createBadgePlate();
    this.badgeText = svg("text", { dy: "0.35em" });
    this.badge = svg("g", { class: "lk-badge" }, this.badgePlate, this.badgeText);
    this.ownBadge = svg(
      "g",
      { class: "lk-badge lk-own" },
      createBadgePlate(),
      svg("text", { dy: "0.35em" }),
    );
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
      [this.tooltip, this.focusRing, this.timerTrack, this.timerArc],
      [this.circle, this.crown, this.cross, this.name, this.detailLines],
      [this.textBelow, this.ownBadge, this.badge, this.checkMark],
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

  /** @param {{centre: Point, radius: number, width: number, panelBoxes: Box[]}} placement */
  place({ centre, radius, width, panelBoxes }) {
    const below = { x: centre.x, y: centre.y + radius + TEXT_BELOW_OFFSET };
    this._hasRoomBelow = panelBoxes.every((box) => distanceToBox(below, box) > 0);
    this.radius = radius;
    this.width = width;
    setAttribute(this.body, "transform", `translate(${formatPoint(centre.x, centre.y)})`);
    const scale = crownScale(radius).toFixed(2);
    setAttribute(this.crown, "transform", `translate(0 ${-radius - 2}) scale(${scale})`);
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
    setAttribute(this.timerTrack, "rx", (halfWidth + TIMER_DISTANCE).toFixed(1));
    setAttribute(this.timerTrack, "ry", radius + TIMER_DISTANCE);
    setAttribute(this.cross, "d", crossPath(radius, halfHeight));

    // A badge must not reach down to the name. The right corner is for the node's own badge.
    const cornerX = halfWidth * 0.78;
    const cornerY = -Math.max(radius * 0.78, halfHeight + 6);
    setAttribute(this.badge, "transform", `translate(${formatPoint(-cornerX - 2, cornerY)})`);
    setAttribute(this.checkMark, "transform", `translate(${formatPoint(-cornerX, -cornerY)})`);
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
    this._drawBadge(node, context);
    this._drawOwnBadge(node, context);
  }

  /**
   * Set the tooltip and the text for screen readers.
   * @param {SceneNode} node
   * @param {NodeContext} context
   * @param {string} status
   */
  _drawDescriptions(node, { pendingText, appearance, badge, elementsText }, status) {
    const description = describeNode(node, badge);
    const activity = pendingText ? status : appearance.text;
    const parts = [description, activity, elementsText];
    setAttribute(this.body, "aria-label", parts.filter(Boolean).join(", "));

    const { timer } = node;
    const timerLine = timer ? `\n${timer.name} in ${formatSeconds(timer.left)}` : "";
    setText(this.tooltip, description + timerLine);
  }

  /**
   * Draw the remaining part of the timer as an arc, on a track that stands for all of it.
   * @param {SceneNode} node
   * @param {NodeContext} context
   */
  _drawTimer({ timer }, { showsTimer }) {
    const isShown = Boolean(timer) && showsTimer && this.radius >= MIN_RADIUS_FOR_TIMER;
    let path = "";
    if (isShown && timer.fraction > MIN_ARC_TURNS) {
      path = arcPath(this, TIMER_DISTANCE, 0, Math.min(timer.fraction, MAX_ARC_TURNS));
    }
    setAttribute(this.timerArc, "d", path);
    this.timerTrack.toggleAttribute("hidden", !isShown);
  }

  /**
   * Draw the text inside the node, and below it the text from `watch` if that does not fit.
   * @param {SceneNode} node
   * @param {NodeContext} context
   * @param {string} status
   */
  _drawContents(node, { appearance, needsName }, status) {
    const { radius } = this;
    const watchedText = appearance.text ?? "";

    // The text from `watch` replaces the node's own label, but not its term.
    const isWatched = appearance.text !== undefined;
    const isLabelReplaced = isWatched && !node.label.startsWith("term");
    const details = [];
    if (status) details.push(status);
    if (node.up && node.label && node.label !== status && !isLabelReplaced) {
      details.push(node.label);
    }
    // A status such as "paused" displaces that text, and a panel may stand where it would go.
    const isDisplaced = watchedText && watchedText !== status && !this._hasRoomBelow;
    if (isDisplaced && details.length < 2) details.push(watchedText);
    this._drawTextInside(details, isWatched ? "" : node.short, needsName);

    const textBelow = isDisplaced || this._textsInside.includes(watchedText) ? "" : watchedText;
    const size = textBelow ? fontSizeBelow(textBelow) : 0;
    drawTextLine(this.textBelow, textBelow, { size, y: radius + TEXT_BELOW_OFFSET });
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
  _drawBadge(node, { sideLetters }) {
    const text = node.error ? "!" : sideLetters;
    const badgeClasses = classes("lk-badge", node.error && "lk-alarm");
    this.badge.style.display = text ? "" : "none";
    setAttribute(this.badge, "class", badgeClasses);
    setText(this.badgeText, text);
    if (!text) return;

    // The plate is round for one letter, and grows away from the node for more.
    const extraWidth = measureText(text.slice(1), MIN_FONT_SIZE, BADGE_FONT_WEIGHT);
    setAttribute(this.badgePlate, "x", (-BADGE_HEIGHT / 2 - extraWidth).toFixed(1));
    setAttribute(this.badgePlate, "width", (BADGE_HEIGHT + extraWidth).toFixed(1));
    setAttribute(this.badgeText, "x", (-extraWidth / 2).toFixed(1));
  }

  /**
   * Draw the attribute that the node's class chose for a badge, unless the node has an error.
   * @param {SceneNode} node
   * @param {NodeContext} context
   */
  _drawOwnBadge(node, { badge }) {
    const isShown = badge && !node.error && this.radius >= MIN_RADIUS_FOR_TIMER;
    this.ownBadge.style.display = isShown ? "" : "none";
    if (!isShown) return;
    const { left, right, top } = badgeBox(badge, this.radius);
    const [plate, text] = this.ownBadge.children;
    const origin = formatPoint(left, top + BADGE_HEIGHT / 2);
    setAttribute(this.ownBadge, "transform", `translate(${origin})`);
    setAttribute(plate, "width", (right - left).toFixed(1));
    setAttribute(text, "x", ((right - left) / 2).toFixed(1));
    setText(text, badge);
  }

  /**
   * Return the boxes of what is drawn outside the circle now, around the node's centre.
   * @returns {Box[]}
   */
  outerBoxes() {
    const { radius, halfWidth } = this;
    const boxes = [];
    if (halfWidth > radius) boxes.push(boxAround({ x: 0, y: 0 }, 2 * halfWidth, 1.4 * radius));
    if (this.body.classList.contains("lk-leader")) {
      const height = CROWN_HEIGHT * crownScale(radius);
      boxes.push(boxAround({ x: 0, y: -radius - height / 2 }, 2.2 * height, height + 4));
    }
    if (this.textBelow.textContent) boxes.push(textBelowBox(this.textBelow.textContent, radius));
    if (!this.ownBadge.style.display) boxes.push(badgeBox(this.ownBadge.textContent, radius));
    return boxes;
  }
}

function createBadgePlate() {
  return svg("rect", { y: -BADGE_HEIGHT / 2, height: BADGE_HEIGHT, rx: BADGE_HEIGHT / 2 });
}

/**
 * Return the room that a node needs, as boxes around its centre. The first is for its circle and
 * its crown.
 * @param {string} id
 * @param {number} radius
 * @param {{label?: string, badge?: string}} texts The longest that it will show.
 * @returns {Box[]}
 */
export function nodeExtent(id, radius, { label, badge }) {
  const room = { radius, width: Infinity, needsName: false };
  const texts = label === undefined ? TYPICAL_STATUSES : [label];
  const inscriptions = texts.map((text) => inscribe(id, [text], room));
  const halfWidth = Math.max(...inscriptions.map((inscription) => inscription.halfWidth));
  const halo = Math.min(HALO, radius / 3);
  const boxes = [{
    left: -halfWidth - halo - WIDTH_ALLOWANCE,
    right: halfWidth + halo + WIDTH_ALLOWANCE,
    top: -radius - CROWN_HEIGHT * crownScale(radius) - 3,
    bottom: radius + halo,
  }];
  if (label && inscriptions[0].lines.length < 2) boxes.push(textBelowBox(label, radius));
  if (badge && radius >= MIN_RADIUS_FOR_TIMER) boxes.push(badgeBox(badge, radius));
  return boxes;
}

/**
 * Return the text of a node's own badge. It names the attribute, since a number alone says nothing.
 * @param {string} attribute
 * @param {string} value
 */
export function badgeText(attribute, value) {
  return `${attribute.replaceAll("_", " ")} ${value}`;
}

/** @param {number} radius */
function crownScale(radius) {
  return radius / 30 + 0.1;
}

/** @param {string} text */
function fontSizeBelow(text) {
  const fittingSize = PREFERRED_WIDTH_BELOW / measureText(text, 1, FONT_WEIGHT_BELOW);
  return clamp(fittingSize, MIN_FONT_SIZE, MAX_FONT_SIZE_BELOW);
}

/**
 * @param {string} text
 * @param {number} radius
 */
function textBelowBox(text, radius) {
  const width = measureText(text, fontSizeBelow(text), FONT_WEIGHT_BELOW);
  return boxAround({ x: 0, y: radius + TEXT_BELOW_OFFSET }, width + 4, MAX_FONT_SIZE_BELOW + 4);
}

/**
 * @param {string} text
 * @param {number} radius
 */
function badgeBox(text, radius) {
  const width = measureText(text, MIN_FONT_SIZE, BADGE_FONT_WEIGHT) + BADGE_PADDING;
  return boxAround({ x: BADGE_OFFSET * radius + width / 2, y: -radius }, width, BADGE_HEIGHT);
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
    carry?.kind === "fill" && node.up && isFilled(node.attributes, carry) && "lk-holding",
  );
}

/**
 * Describe a node for screen readers and for its tooltip.
 * @param {SceneNode} node
 * @param {string} badge
 */
function describeNode(node, badge) {
  const parts = [node.id];
  if (node.look === "down") {
    parts.push(node.error ? `crashed with an error: ${node.error.error}` : "crashed");
  } else if (node.look === "new") {
    parts.push("not started");
  } else {
    if (node.role) parts.push(node.role);
    if (node.label) parts.push(node.label);
    if (badge) parts.push(badge);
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
function statusOf(node, { pendingText, carry, appearance }) {
  if (pendingText) return pendingText;
  if (node.look === "down") return node.error ? "error" : "crashed";
  if (node.look === "new") return "";
  if (node.paused) return "paused";
  if (appearance.text !== undefined) return appearance.text;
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
  const attribute = carry.of;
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
