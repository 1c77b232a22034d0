/* The labels that say what a message in flight contains, if it has a tag or is in a caption. */
import { boxAround, distanceToBox, movedInto, overlap } from "../base/boxes.js";
import { classes, setAttribute, setText, svg } from "../base/dom.js";
import { formatPoint, lane } from "../base/geometry.js";
import { measureText } from "../base/measure.js";
import { clip } from "../base/words.js";

/** @import { Geometry } from "../base/geometry.js" */
/** @import { Box, Emphasis, Flight, Glyph, Point, Tag } from "../types.d.ts" */

/** A caption's label is cut to this length. The text of a tag is never cut. */
const MAX_CAPTION_TEXT_LENGTH = 40;
/** More labels than this cannot be read, and placing them would slow the animation down. */
const MAX_LABELS = 16;
/** A lost message's label stops at this fraction of the way, so that it does not seem to arrive. */
const MAX_LOST_PROGRESS = 0.9;

// Sizes in pixels.
const FONT_WEIGHT = 650;
const LABEL_CLEARANCE = 3;
/** The distance from a node, which leaves room for its timer. */
const NODE_CLEARANCE = 8;
/** A label that is further than this from its message leaves the message's symbol visible. */
const MAX_DISTANCE_FROM_SYMBOL = 2;
/** A label may stand this far from its message, and is moved in steps of this size. */
const MAX_DETOUR = 60;
const DETOUR_STEP = 10;

/** The offsets at which a label is tried, the shortest first. */
const DETOURS = detours();

/**
 * A message's tag, or the text that a caption gives it.
 * @typedef {Tag & {isTag?: boolean}} Label
 */

export class Labels {
  /** @type {Map<number, {element: SVGGElement, detour: Point}>} By the seq of the send. */
  _shown = new Map();

  /** @param {SVGElement} layer */
  constructor(layer) {
    this.layer = layer;
  }

  /**
   * Show each label as near to its message as it can be without covering anything.
   * @param {Flight[]} flights
   * @param {Map<number, Label>} labels By the seq of the send.
   * @param {Geometry & {obstacles: () => Box[]}} geometry
   * @param {Emphasis} emphasis
   * @returns {Set<number>} The sends whose labels take the place of their symbols.
   */
  draw(flights, labels, geometry, { glyphs, reducedMotion, isChoosingMessage }) {
    const { centres } = geometry;
    // Labels that are visible already are placed first, so that they do not flicker.
    /** @param {Flight} flight */
    const isNew = ({ seq }) => Number(!this._shown.has(seq));
    const candidates = flights
      .filter(({ seq, from, to }) =>
        labels.get(seq)?.text && from !== to && centres.has(from) && centres.has(to)
      )
      .sort((a, b) => isNew(a) - isNew(b) || a.seq - b.seq)
      .slice(0, MAX_LABELS);

    const obstacles = candidates.length ? geometry.obstacles() : [];
    const fontSize = labelFontSize(geometry.radius);
    const placedSeqs = new Set();
    /** @type {Set<number>} */
    const replacedSymbols = new Set();
    const sendersAndTexts = new Set();
    for (const flight of candidates) {
      const { seq } = flight;
      const label = labels.get(seq);
      const text = labelText(label);
      const senderAndText = `${flight.from} ${text}`;
      // A caption's broadcast needs only one label.
      if (!label.isTag && !isChoosingMessage && sendersAndTexts.has(senderAndText)) continue;

      const size = {
        width: measureText(text, fontSize, FONT_WEIGHT) + 1.3 * fontSize,
        height: Math.round(1.8 * fontSize),
      };
      const spot = messageSpot(flight, geometry, reducedMotion);
      // A still picture has no further frames in which a label could slide back to its message.
      const lastDetour = isChoosingMessage ? undefined : this._shown.get(seq)?.detour;
      const place = findPlace(spot, size, geometry, obstacles, lastDetour);
      if (!place) continue;

      obstacles.push(place.box);
      sendersAndTexts.add(senderAndText);
      placedSeqs.add(seq);
      if (distanceToBox(spot, place.box) <= MAX_DISTANCE_FROM_SYMBOL) replacedSymbols.add(seq);
      const glyph = label.isTag ? undefined : glyphs.get(flight.name);
      const look = { text, fontSize, colour: labelColour(label), glyph };
      this._show(flight, look, { ...place, spot });
    }

    for (const [seq, { element }] of this._shown) {
      if (placedSeqs.has(seq)) continue;
      element.remove();
      this._shown.delete(seq);
    }
    return replacedSymbols;
  }

  /**
   * @param {Flight} flight
   * @param {{text: string, fontSize: number, colour?: string, glyph?: Glyph}} look
   * @param {{box: Box, detour: Point, spot: Point}} place
   */
  _show({ seq, lost, fading }, { text, fontSize, colour, glyph }, { box, detour, spot }) {
    const element = this._shown.get(seq)?.element ?? this._create(seq);
    this._shown.set(seq, { element, detour });
    const [leader, background, textElement] = element.children;

    const width = box.right - box.left;
    const height = box.bottom - box.top;
    const centre = { x: box.left + width / 2, y: box.top + height / 2 };
    const labelClasses = classes(
      "lk-label",
      `lk-${glyph?.color ?? "ink"}`,
      glyph?.hollow && "lk-reply",
      lost && "lk-lost",
    );
    setAttribute(element, "class", labelClasses);
    setAttribute(element, "data-colour", colour ?? "");
    setAttribute(element, "transform", `translate(${formatPoint(centre.x, centre.y)})`);
    setAttribute(element, "opacity", (1 - fading).toFixed(2));
    setAttribute(leader, "d", `M0 0L${formatPoint(spot.x - centre.x, spot.y - centre.y)}`);
    setAttribute(background, "x", (-width / 2).toFixed(1));
    setAttribute(background, "y", (-height / 2).toFixed(1));
    setAttribute(background, "width", width.toFixed(1));
    setAttribute(background, "height", height.toFixed(1));
    setAttribute(background, "rx", (height / 2).toFixed(1));
    setAttribute(textElement, "font-size", fontSize);
    setText(textElement, text);
  }

  /** @param {number} seq */
  _create(seq) {
    const parts = [svg("path"), svg("rect"), svg("text", { dy: "0.35em" })];
    const element = svg("g", { "data-seq": seq }, parts);
    this.layer.append(element);
    return element;
  }
}

/**
 * Return the colour of a tag. A retry is amber unless it has another.
 * @param {Label} label
 */
export function labelColour({ colour, retry }) {
  return colour ?? (retry ? "amber" : undefined);
}

/** @param {Label} label */
function labelText({ text, retry, isTag }) {
  if (!isTag) return clip(text, MAX_CAPTION_TEXT_LENGTH);
  return retry ? `↻ ${text}` : text;
}

/**
 * Return the font size of labels, which are smaller among small nodes.
 * @param {number} nodeRadius
 */
function labelFontSize(nodeRadius) {
  if (nodeRadius < 20) return 11;
  if (nodeRadius < 34) return 12;
  return 13.5;
}

/**
 * Return where a message is.
 * @param {Flight} flight
 * @param {Geometry} geometry
 * @param {boolean} reducedMotion
 * @returns {Point}
 */
function messageSpot(flight, { centres, radius }, reducedMotion) {
  const { x1, y1, x2, y2 } = lane(centres.get(flight.from), centres.get(flight.to), radius);
  let { progress } = flight;
  if (reducedMotion) progress = 0.5;
  else if (flight.lost) progress = Math.min(progress, MAX_LOST_PROGRESS);
  return { x: x1 + (x2 - x1) * progress, y: y1 + (y2 - y1) * progress };
}

/**
 * Find a free place for a label near its message.
 * @param {Point} spot Where the message is.
 * @param {{width: number, height: number}} size
 * @param {Geometry} geometry
 * @param {Box[]} obstacles Besides the nodes.
 * @param {Point | undefined} lastDetour The label's offset in the previous frame.
 * @returns {{box: Box, detour: Point} | null}
 */
function findPlace(spot, { width, height }, { size, centres, radius }, obstacles, lastDetour) {
  const stage = { left: 2, top: 2, right: size.width - 2, bottom: size.height - 2 };
  // However large a node is, a label can pass above or below it.
  const maxRise = Math.max(MAX_DETOUR, radius + NODE_CLEARANCE + height);
  const reach = boxAround(spot, 2 * (width + MAX_DETOUR), 2 * (height + maxRise));
  const nearObstacles = obstacles.filter((obstacle) => overlap(obstacle, reach));
  const nearCentres = [...centres.values()].filter((centre) =>
    distanceToBox(centre, reach) < radius
  );

  // A label slides back to its message, or keeps its offset, rather than jumping to a new one.
  const steadyDetours = lastDetour ? [shortened(lastDetour), lastDetour] : [];
  // A wide label can move further sideways before its message is no longer next to it.
  const stretch = 1 + width / (2 * MAX_DETOUR);
  const lift = maxRise / MAX_DETOUR;
  for (const detour of [...steadyDetours, ...DETOURS]) {
    const centre = { x: spot.x + stretch * detour.x, y: spot.y + lift * detour.y };
    const box = movedInto(boxAround(centre, width, height), stage);
    if (nearCentres.some((node) => distanceToBox(node, box) < radius + NODE_CLEARANCE)) continue;
    if (nearObstacles.some((obstacle) => overlap(box, obstacle, LABEL_CLEARANCE))) continue;
    return { box, detour };
  }
  return null;
}

/**
 * Shorten an offset by as much as a label slides in one frame.
 * @param {Point} detour
 */
function shortened({ x, y }) {
  const pixelsPerFrame = 3;
  const factor = Math.max(0, 1 - pixelsPerFrame / Math.hypot(x, y));
  return { x: x * factor, y: y * factor };
}

function detours() {
  /** @type {Point[]} */
  const offsets = [];
  for (let x = -MAX_DETOUR; x <= MAX_DETOUR; x += DETOUR_STEP) {
    for (let y = -MAX_DETOUR; y <= MAX_DETOUR; y += DETOUR_STEP) offsets.push({ x, y });
  }
  return offsets.sort((a, b) => Math.hypot(a.x, a.y) - Math.hypot(b.x, b.y));
}
