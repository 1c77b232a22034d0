/*
 * The picture of the cluster: nodes, links, messages in flight and the partition. It is SVG, and
 * keeps its elements from one frame to the next.
 */
import { boxAround, moved } from "../base/boxes.js";
import { appearanceOf } from "../data/colours.js";
import { classes, setAttribute, setText, svg } from "../base/dom.js";
import { Flights } from "./flights.js";
import { Labels } from "./labels.js";
import { cross, formatPoint, lane, smallestSpacing } from "../base/geometry.js";
import { measureText } from "../base/measure.js";
import { badgeText, NodeShape } from "./nodes.js";
import { clamp } from "../base/numbers.js";
import { drawFrame, PanelShape } from "./panels.js";
import { areSeparated, planPartition } from "../data/partition.js";
import { planFloor } from "./floor_plan.js";
import { awayFromNodes, separated } from "./targets.js";
import { linkSettings } from "../data/world.js";

/** @import { Placement } from "./arrangement.js" */
/** @import { Label } from "./labels.js" */
/** @import { Trace } from "../data/trace.js" */
/** @import { Box, Cause, Emphasis, Palette, Point, Scene, Values } from "../types.d.ts" */

/** A fully connected cluster with more links than this is drawn without them. */
const MAX_LINKS = 130;
/** After this many messages, a link that has carried none is taken to be unused. */
const MESSAGES_TO_JUDGE_LINKS = 40;
/** A link with one of these settings is drawn as faulty. */
const LINK_FAULTS = ["loss", "duplicate", "reorder", "corrupt", "clog"];
/** These are faults only if the network has one speed, and a link differs from it. */
const LINK_SPEEDS = ["latency", "bandwidth"];
/** Messages have labels only if the nodes' centres are more than this many radii apart. */
const MIN_SPACING_FOR_LABELS = 2.4;
/** In the picture of a failure with at most this many nodes, even the smallest have names. */
const MAX_NAMED_NODES = 20;
/** Among more nodes than this, the rings that show their timers would run into each other. */
const MAX_NODES_WITH_TIMERS = 20;
/** The style sheet has this many colours for the sides of a partition. */
const HULL_COLOUR_COUNT = 4;

// Sizes in pixels.
/** A client's text goes below its box if the clients are further apart than this. */
const CLIENT_SPACING_FOR_TEXT_BELOW = 56;
/** A client's box is this wide, and grows to the right if its name needs more. */
const MIN_CLIENT_WIDTH = 54;
const CLIENT_HEIGHT = 30;
const MIN_CLIENT_HEIGHT = 16;
/** The space left of the clients' boxes, and between their column and the nodes. */
const CLIENT_MARGIN = 7;
/** The clients' column is at least this wide, so that their messages can be seen to fly. */
const CLIENT_COLUMN_SHARE = 0.17;
/** The limits of the width available to a node. */
const MIN_NODE_WIDTH = 24;
const MAX_NODE_WIDTH = 280;
/** The space between a node and a panel beside it. With more, a small node loses its name. */
const PANEL_DISTANCE = 5;
/** How far a cause's arrow is shifted from its lane, so that both directions can be seen. */
const CAUSE_ARROW_SHIFT = 7;
/** How far the pointer must move before a click becomes a line that cuts the network. */
const MIN_CUT_LENGTH = 24;

/**
 * @typedef {object} PictureHandlers
 * @property {(id: string) => void} onnode A node was clicked.
 * @property {(seq: number) => void} onmessage A message was clicked.
 * @property {(link: string) => void} onlink A link, "from>to", was clicked.
 * @property {() => void} onclear The background was clicked.
 * @property {(groups: string[][]) => void} onsplit A line was drawn between these groups of nodes.
 * @property {() => boolean} maySplit Returns whether the reader may draw such a line.
 * @property {() => Palette} palette
 */

export class Picture {
  size = { width: 0, height: 0 };
  /** @type {Map<string, Point>} The centres of the nodes and clients. */
  centres = new Map();
  /** The radius of a node. */
  radius = 0;
  /** The smallest distance between the centres of two nodes. */
  spacing = 0;
  /** @type {Box[]} The room for the elements of the nodes and clients. */
  panelBoxes = [];

  /** @type {{a: string, b: string, line: SVGLineElement}[]} */
  _links = [];
  /** @type {Map<string, PanelShape>} By node or client. */
  _panels = new Map();
  /** @type {Box[]} */
  _frameTitleBoxes = [];
  /** @type {unknown[]} What the current layout was computed from. */
  _layoutInputs = [];
  /** @type {string | null} Identifies the partition whose hulls are drawn. */
  _hullsKey = null;
  /** @type {Map<string, string>} The letters that show which nodes share a side. */
  _sideLetters = new Map();
  /** Identifies the causes whose arrows are drawn. */
  _causesKey = "";

  /** @type {string[]} The nodes that a drawn line can separate. */
  _memberIds = [];
  /** @type {Point | null} Where the pointer went down to draw a line between the nodes. */
  _cutStart = null;
  /** @type {string[][] | null} The nodes on each side of the drawn line, if both sides have any. */
  _cutSides = null;
  /** Whether the reader has just drawn a partition. The click event that follows is ignored. */
  _hasJustCut = false;

  /**
   * @param {Trace} trace
   * @param {PictureHandlers} handlers
   */
  constructor(trace, handlers) {
    this.trace = trace;
    this.handlers = handlers;

    /** @param {string} name */
    const layer = (name) => svg("g", { class: `lk-${name}` });
    this.layers = {
      links: layer("links"),
      hulls: layer("hulls"),
      frames: layer("frames"),
      panels: layer("panels"),
      causes: layer("causes"),
      /** Wide, invisible lines that make the links easy to click. */
      hits: layer("hits"),
      nodes: layer("nodes"),
      clients: layer("clients"),
      labels: layer("labels"),
      bubbles: layer("bubbles"),
      cut: layer("cut"),
    };
    const { links, hulls, frames, panels, causes, ...upperLayers } = this.layers;
    this.background = svg(
      "svg",
      { class: "lk-ground", "aria-hidden": "true" },
      links,
      hulls,
      frames,
      panels,
      causes,
    );
    this.flights = new Flights(handlers.palette);
    this.foreground = svg(
      "svg",
      { class: "lk-picture", role: "group", "aria-label": "The cluster" },
      Object.values(upperLayers),
    );
    /** The elements to put on the page. Messages fly above the links and below the nodes. */
    this.parts = [this.background, this.flights.canvas, this.foreground];

    this.shapes = new Map(trace.nodes.map((id) => [id, new NodeShape(id, handlers.onnode)]));
    for (const shape of this.shapes.values()) {
      this.layers.nodes.append(shape.body);
      this.layers.bubbles.append(shape.bubble.element);
    }
    this.labels = new Labels(this.layers.labels);
    this.cutLine = svg("line", { class: "lk-cut-line" });
    this.cutText = svg("text", { class: "lk-cut-text" });
    this._listenToPointer();
  }

  /**
   * @param {number} width
   * @param {number} height
   */
  resize(width, height) {
    this.size = { width, height };
    for (const element of [this.background, this.foreground]) {
      setAttribute(element, "viewBox", `0 0 ${width} ${height}`);
    }
    this.flights.resize(width, height);
    if (width) this._layOut();
  }

  /**
   * @param {Scene} scene
   * @param {Emphasis} emphasis
   */
  draw(scene, emphasis) {
    if (!this.size.width) return;
    const inputs = this._currentLayoutInputs();
    if (inputs.some((input, index) => input !== this._layoutInputs[index])) this._layOut();

    this._memberIds = scene.memberIds;
    const labels = this._labelsOf(scene, emphasis);
    this._drawHulls(scene);
    this._drawPanels(scene, emphasis);
    this._drawNodes(scene, emphasis);
    this._drawClients(scene, emphasis);
    this._drawLinks(scene, emphasis, labels);
    this._drawFlights(scene, emphasis, labels);
    this._drawCauses(emphasis.causes);
  }

  /* --- Layout --- */

  _currentLayoutInputs() {
    const { positions, clients, film } = this.trace;
    return [positions, clients.length, film.groups, film.drawings.demandVersion];
  }

  _layOut() {
    const { trace } = this;
    const placementKey = JSON.stringify([this.size, trace.positions]);
    this._layoutInputs = this._currentLayoutInputs();

    const room = planFloor(trace, this.size, {
      links: this._linkedPairs().filter(([a, b]) => !this._isUnused(a, b)),
      clientColumn: this._clientColumnWidth(),
      current: trace.placements.get(placementKey),
    });
    const placement = { radius: room.radius, centres: room.centres };
    trace.placements.set(placementKey, placement);
    this._setCentres(placement, room.clients.map(({ centre }) => centre));

    const panels = [
      ...trace.nodes.map((_, i) => room.panels[i]),
      ...room.clients.map((c) => c.panel),
    ];
    this._panels = new Map();
    for (const [index, [id, centre]] of [...this.centres].entries()) {
      if (panels[index]) this._panels.set(id, new PanelShape(id, panels[index], centre));
    }
    this.panelBoxes = panels.filter(Boolean).map(({ box }) => box);
    this.layers.panels.replaceChildren(...[...this._panels.values()].map(({ element }) => element));

    const titles = Object.keys(trace.film.groups);
    const frames = room.frames.map((frame, index) => drawFrame(titles[index], frame));
    this.layers.frames.replaceChildren(...frames.map(({ shape }) => shape));
    this._frameTitleBoxes = frames.map(({ titleBox }) => titleBox);

    for (const [id, shape] of this.shapes) {
      const width = this._availableWidth(id);
      const { radius, panelBoxes } = this;
      shape.place({ centre: this.centres.get(id), radius, width, panelBoxes });
    }
    this.layers.clients.replaceChildren(...trace.clients.map((id) => this._createClient(id)));
    this._createLinks();
    this._hullsKey = null;
    this._causesKey = "";
  }

  /**
   * @param {Placement} nodes
   * @param {Point[]} clientCentres
   */
  _setCentres({ radius, centres }, clientCentres) {
    const { trace } = this;
    this.radius = radius;
    this.spacing = smallestSpacing(centres);
    this.centres = new Map([
      ...trace.nodes.map((id, i) => /** @type {const} */ ([id, centres[i]])),
      ...trace.clients.map((id, i) => /** @type {const} */ ([id, clientCentres[i]])),
    ]);
  }

  /** Return the width that the clients need with their longest texts. */
  _clientColumnWidth() {
    const { clients, film } = this.trace;
    if (!clients.length) return 0;
    const widths = clients.map((id) => {
      const textWidth = clientTextWidth(film.drawings.longestLabels.get(id) ?? "");
      const boxWidth = clientBoxWidth(id);
      return this._hasClientTextBelow() ? Math.max(boxWidth, textWidth) : boxWidth + textWidth;
    });
    return Math.max(CLIENT_COLUMN_SHARE * this.size.width, Math.max(...widths) + 2 * CLIENT_MARGIN);
  }

  _hasClientTextBelow() {
    return this.size.height / (this.trace.clients.length + 1) > CLIENT_SPACING_FOR_TEXT_BELOW;
  }

  /**
   * Return how wide a node may be without reaching a neighbour, a panel or the picture's edge.
   * @param {string} id
   */
  _availableWidth(id) {
    const { x, y } = this.centres.get(id);
    const { radius } = this;
    let halfWidth = Math.min(MAX_NODE_WIDTH / 2, x - 4, this.size.width - x - 4);
    for (const [otherId, other] of this.centres) {
      if (otherId !== id && Math.abs(other.y - y) < 2 * radius) {
        halfWidth = Math.min(halfWidth, Math.abs(other.x - x) / 2 - 2);
      }
    }
    for (const { panel: { box } } of this._panels.values()) {
      if (box.top < y + radius && box.bottom > y - radius) {
        halfWidth = Math.min(halfWidth, Math.max(box.left - x, x - box.right) - PANEL_DISTANCE);
      }
    }
    return Math.max(MIN_NODE_WIDTH, 2 * radius, 2 * halfWidth);
  }

  /** Return the boxes that the label of a message must not cover, besides the nodes' circles. */
  obstacles() {
    const boxes = [...this._frameTitleBoxes];
    for (const { usedBox } of this._panels.values()) {
      if (usedBox) boxes.push(usedBox);
    }
    for (const [id, shape] of this.shapes) {
      boxes.push(...shape.outerBoxes().map((box) => moved(box, this.centres.get(id))));
      if (shape.bubble.box) boxes.push(shape.bubble.box);
    }
    for (const [i, id] of this.trace.clients.entries()) {
      boxes.push(...this._clientBoxes(id, this.layers.clients.children[i].lastChild.textContent));
    }
    return boxes;
  }

  /**
   * Return the boxes of a client and of its text.
   * @param {string} id
   * @param {string} text
   * @returns {Box[]}
   */
  _clientBoxes(id, text) {
    const { x, y } = this.centres.get(id);
    const left = x - MIN_CLIENT_WIDTH / 2;
    const width = clientBoxWidth(id);
    const box = boxAround({ x: left + width / 2, y }, width, CLIENT_HEIGHT);
    if (!text) return [box];
    const textWidth = clientTextWidth(text);
    const start = this._hasClientTextBelow() ? { x: left, y: y + 28 } : { x: box.right, y };
    return [box, boxAround({ x: start.x + textWidth / 2, y: start.y }, textWidth, 18)];
  }

  /** @param {string} id */
  _createClient(id) {
    const { x, y } = this.centres.get(id);
    const left = -MIN_CLIENT_WIDTH / 2;
    const width = clientBoxWidth(id);
    // Many clients share the picture's height.
    const spacing = this.size.height / (this.trace.clients.length + 1);
    const height = clamp(spacing - 2, MIN_CLIENT_HEIGHT, CLIENT_HEIGHT);
    const textPosition = this._hasClientTextBelow()
      ? { x: left, y: 28 }
      : { x: left + width + 5, y: 0 };
    return svg(
      "g",
      { class: "lk-client", role: "img", transform: `translate(${x} ${y})` },
      svg("rect", { x: left, y: -height / 2, width, height, rx: 7 }),
      svg("text", { x: left + width / 2, dy: "0.35em" }, id),
      svg("text", { class: "lk-state", ...textPosition, dy: "0.35em" }),
    );
  }

  /** Return the pairs of nodes between which a link is drawn. */
  _linkedPairs() {
    const { edges, nodes } = this.trace;
    if (edges) return edges.filter(([a, b]) => this.centres.has(a) && this.centres.has(b));
    const allPairs = nodes.flatMap((a, i) => nodes.slice(i + 1).map((b) => [a, b]));
    return allPairs.length <= MAX_LINKS ? allPairs : [];
  }

  /**
   * Return whether a link has carried none of the many messages so far.
   * @param {string} a
   * @param {string} b
   */
  _isUnused(a, b) {
    return this.trace.sends.length > MESSAGES_TO_JUDGE_LINKS && !this._hasCarriedMessages(a, b);
  }

  /**
   * @param {string} a
   * @param {string} b
   */
  _hasCarriedMessages(a, b) {
    const { usedLinks } = this.trace;
    return usedLinks.has(`${a}>${b}`) || usedLinks.has(`${b}>${a}`);
  }

  _createLinks() {
    this._links = [];
    this.layers.links.replaceChildren();
    this.layers.hits.replaceChildren();

    for (const [a, b] of this._linkedPairs()) {
      const from = this.centres.get(a);
      const to = this.centres.get(b);
      const ends = { x1: from.x, y1: from.y, x2: to.x, y2: to.y };
      const line = svg("line", { ...ends, class: "lk-link" });
      const hitArea = svg(
        "line",
        { ...ends, class: "lk-link-hit" },
        svg("title", {}, `${a} – ${b}`),
      );
      hitArea.addEventListener("click", (event) => {
        if (this._hasJustCut) return;
        event.stopPropagation();
        this.handlers.onlink(`${a}>${b}`);
      });
      this._links.push({ a, b, line });
      this.layers.links.append(line);
      this.layers.hits.append(hitArea);
    }
  }

  /* --- Drawing --- */

  /**
   * Return the labels of the messages that have a tag or that the story is about, by seq. At a
   * single step, the story is only about the messages that it sends.
   * @param {Scene} scene
   * @param {Emphasis} emphasis
   */
  _labelsOf({ flights, step: [stepStart] }, { film, isAtStep, isChoosingMessage, causes }) {
    const { trace } = this;
    /** @param {number} send */
    const linkOf = (send) => [trace.node[send], trace.peer[send]].sort().join();
    const linksWithArrows = new Set(causes.map(({ send }) => linkOf(send)));

    /** @type {Map<number, Label>} */
    const texts = new Map();
    for (const { seq } of flights) {
      const tag = film.drawings.tags.get(trace.id[seq]);
      if (tag) {
        texts.set(seq, { ...tag, isTag: true });
        continue;
      }
      // A label on top of an arrow would seem to name the arrow's message.
      if (isAtStep && (seq < stepStart || linksWithArrows.has(linkOf(seq)))) continue;
      const text = film.labels.get(trace.id[seq]);
      if (text !== undefined) texts.set(seq, { text });
      else if (isChoosingMessage) texts.set(seq, { text: trace.name(seq) });
    }
    return texts;
  }

  /**
   * Mark the sides of the partition.
   * @param {Scene} scene
   */
  _drawHulls(scene) {
    const key = JSON.stringify(scene.groups);
    if (key === this._hullsKey) return;
    this._hullsKey = key;

    const { outlines, letters } = planPartition(scene.groups ?? [], this);
    this._sideLetters = letters;
    const hulls = outlines.map((path, i) =>
      svg("path", { class: `lk-hull lk-hull-${i % HULL_COLOUR_COUNT}`, d: path })
    );
    this.layers.hulls.replaceChildren(...hulls);
  }

  /**
   * @param {Scene} scene
   * @param {Emphasis} emphasis
   */
  _drawPanels(scene, { film }) {
    for (const [id, panel] of this._panels) {
      panel.draw(film.drawings, scene, scene.nodes.find((node) => node.id === id));
    }
  }

  /**
   * @param {Scene} scene
   * @param {Emphasis} emphasis
   */
  _drawNodes(scene, emphasis) {
    const { film, selected } = emphasis;
    const causeNodes = new Set(emphasis.causes.map((cause) => cause.node));
    // At a violation no node is coloured, so that the marked ones stand out.
    const isViolation = scene.mark?.kind === "violation";

    for (const node of scene.nodes) {
      const { id } = node;
      const shape = this.shapes.get(id);
      const hasBadge = node.badge && !film.drawings.replacesBadge(id);
      const hasCountdown = this._panels.has(id) && film.drawings.everDraws(id, "countdown");
      shape.draw(node, {
        badge: hasBadge ? badgeText(this.trace.drawn[id].badge, node.badge) : "",
        elementsText: this._panels.get(id)?.description ?? "",
        carry: film.carries[id],
        appearance: node.up && !isViolation ? appearanceOf(film, id, scene.count, node) : {},
        showsTimer: !hasCountdown && scene.nodes.length <= MAX_NODES_WITH_TIMERS,
        needsName: this.trace.isOfFailure && scene.nodes.length <= MAX_NAMED_NODES,
        isCause: causeNodes.has(id),
        isSelected: selected?.type === "node" && selected.id === id,
        isPicked: emphasis.partitionSide.has(id),
        isMarked: emphasis.marked.nodes.has(id),
        pendingText: emphasis.pending.get(id),
        sideLetters: this._sideLetters.get(id) ?? "",
      });
      shape.bubble.draw(node.note, id, this);
    }
  }

  /**
   * @param {Scene} scene
   * @param {Emphasis} emphasis
   */
  _drawClients(scene, { film, marked, causes }) {
    for (const [i, id] of this.trace.clients.entries()) {
      const { text = "", colour } = appearanceOf(film, id, scene.count);
      const shape = this.layers.clients.children[i];
      const isCause = causes.some(({ node }) => node === id);
      const shapeClasses = classes(
        "lk-client",
        marked.nodes.has(id) && "lk-marked",
        isCause && "lk-lit",
      );
      setAttribute(shape, "class", shapeClasses);
      setAttribute(shape, "data-colour", colour ?? "");
      setText(shape.lastChild, text);
      const parts = [id, text, this._panels.get(id)?.description];
      setAttribute(shape, "aria-label", parts.filter(Boolean).join(", "));
    }
  }

  /**
   * @param {Scene} scene
   * @param {Emphasis} emphasis
   * @param {Map<number, Label>} labels
   */
  _drawLinks(scene, { selected }, labels) {
    const { trace } = this;
    const nodes = new Map(scene.nodes.map((node) => [node.id, node]));
    const busyLinks = new Set(
      [...labels.keys()].map((seq) => `${trace.node[seq]}>${trace.peer[seq]}`),
    );
    const selectedLink = selected?.type === "link" ? selected.id : null;
    const usedPairs = this._links.filter(({ a, b }) => this._hasCarriedMessages(a, b));
    const hasOneSpeed = !hasRegionalLatencies(scene.links, usedPairs);

    for (const { a, b, line } of this._links) {
      const nodeA = nodes.get(a);
      const nodeB = nodes.get(b);
      const forwardLink = `${a}>${b}`;
      const backwardLink = `${b}>${a}`;
      const forwardSettings = linkSettings(scene.links, a, b);
      const backwardSettings = linkSettings(scene.links, b, a);

      const isBusy = busyLinks.has(forwardLink) || busyLinks.has(backwardLink);
      const isUnused = this._isUnused(a, b);
      const isFaulty = [forwardSettings, backwardSettings].some((settings) =>
        LINK_FAULTS.some((name) => settings[name]) ||
        (hasOneSpeed && hasOwnSpeed(settings, scene.links.get("*>*")))
      );
      const isSelected = [forwardLink, backwardLink, "*>*"].includes(selectedLink);
      const crossesPartition = areSeparated(scene.groups ?? [], a, b);
      const isSevered = crossesPartition || forwardSettings.cut || backwardSettings.cut;
      const hasDownEnd = nodeA?.up === false || nodeB?.up === false;
      const hasAbsentEnd = nodeA?.record.member === false || nodeB?.record.member === false;

      line.style.display = hasAbsentEnd ? "none" : "";
      const lineClasses = classes(
        "lk-link",
        isBusy && "lk-busy",
        isUnused && !isBusy && "lk-silent",
        isFaulty && "lk-troubled",
        isSelected && "lk-chosen",
        isSevered && "lk-severed",
        hasDownEnd && !isSevered && "lk-idle",
      );
      setAttribute(line, "class", lineClasses);
    }
  }

  /**
   * @param {Scene} scene
   * @param {Emphasis} emphasis
   * @param {Map<number, Label>} labels
   */
  _drawFlights({ flights }, emphasis, labels) {
    if (emphasis.areMessagesTargets) flights = awayFromNodes(flights);
    if (emphasis.isChoosingMessage) {
      flights = separated(flights, this);
      emphasis = { ...emphasis, reducedMotion: false }; // That would put them all in the middle.
    }
    /** @type {Set<number>} */
    let labelledSeqs = new Set();
    if (this.spacing > MIN_SPACING_FOR_LABELS * this.radius) {
      labelledSeqs = this.labels.draw(flights, labels, this, emphasis);
    }
    this.flights.draw(flights, this, emphasis, { inStory: labels, labelled: labelledSeqs });
  }

  /**
   * Draw the messages that led to the caption as arrows, numbered from the earliest.
   * @param {Cause[]} causes The latest first.
   */
  _drawCauses(causes) {
    const key = `${
      causes.map(({ seq, label }) => [seq, label])
    } ${this.size.width} ${this.size.height}`;
    if (key === this._causesKey) return;
    this._causesKey = key;

    const causesEarliestFirst = [...causes].reverse();
    const arrows = causesEarliestFirst.flatMap(({ send, label }, i) =>
      this._createCauseArrow(send, label ?? String(i + 1))
    );
    this.layers.causes.replaceChildren(...arrows);
  }

  /**
   * @param {number} send -1 for a cause that is not a message, which gets no arrow.
   * @param {string} label
   * @returns {SVGElement[]}
   */
  _createCauseArrow(send, label) {
    const from = this.centres.get(this.trace.node[send]);
    const to = this.centres.get(this.trace.peer[send]);
    if (!from || !to) return [];
    const { x1, y1, x2, y2, ux, uy } = lane(from, to, this.radius);

    /**
     * Return the point at a fraction of the arrow, shifted `back` and to the `side` in pixels.
     * @param {number} fraction
     */
    const pointAt = (fraction, { back = 0, side = 0 } = {}) => {
      const shift = side + CAUSE_ARROW_SHIFT;
      const x = x1 + (x2 - x1) * fraction - back * ux - shift * uy;
      const y = y1 + (y2 - y1) * fraction - back * uy + shift * ux;
      return formatPoint(x, y);
    };
    const tip = pointAt(1);
    const shaft = `M${pointAt(0)}L${tip}`;
    const rightBarb = pointAt(1, { back: 11, side: 6 });
    const leftBarb = pointAt(1, { back: 11, side: -6 });
    const head = `M${rightBarb}L${tip}L${leftBarb}`;
    const arrow = svg("path", { class: "lk-cause", d: shaft + head });
    if (!label) return [arrow];
    return [
      arrow,
      svg(
        "g",
        { class: "lk-cause-number", transform: `translate(${pointAt(0.36)})` },
        svg("circle", { r: Math.max(10, 4 * label.length) }),
        svg("text", { dy: "0.35em" }, label),
      ),
    ];
  }

  /* --- The pointer: a click selects, and a line drawn between nodes partitions them --- */

  _listenToPointer() {
    const { foreground, handlers } = this;
    foreground.addEventListener("pointerdown", (event) => {
      if (event.button || closest(event, ".lk-node") || !handlers.maySplit()) return;
      this._cutStart = this._pointerPosition(event);
    });
    foreground.addEventListener("pointermove", (event) => {
      if (this._cutStart) this._extendCut(event);
      else foreground.style.cursor = this._messageAt(event) === null ? "" : "pointer";
    });
    foreground.addEventListener("pointerup", () => {
      if (this._cutSides) handlers.onsplit(this._cutSides);
      this._hasJustCut = Boolean(this._cutSides);
      this._endCut();
    });
    foreground.addEventListener("pointercancel", () => this._endCut());

    // Listening in the capture phase gives a message precedence over the link that it flies on.
    foreground.addEventListener("click", (event) => {
      const seq = this._hasJustCut ? null : this._messageAt(event);
      if (seq === null) return;
      event.stopImmediatePropagation();
      handlers.onmessage(seq);
    }, { capture: true });
    foreground.addEventListener("click", () => {
      if (!this._hasJustCut) handlers.onclear();
      this._hasJustCut = false;
    });
  }

  /**
   * Return the pointer's position in the picture's coordinates.
   * @param {MouseEvent} event
   * @returns {Point}
   */
  _pointerPosition(event) {
    const box = this.foreground.getBoundingClientRect();
    return {
      x: ((event.clientX - box.left) * this.size.width) / box.width,
      y: ((event.clientY - box.top) * this.size.height) / box.height,
    };
  }

  /**
   * Return the send of the message under the pointer, or null if there is none or a node covers it.
   * @param {MouseEvent} event
   */
  _messageAt(event) {
    if (closest(event, ".lk-node")) return null;
    const label = closest(event, ".lk-label");
    if (label) return Number(label.getAttribute("data-seq"));
    return this.flights.nearestTo(this._pointerPosition(event));
  }

  /** @param {PointerEvent} event */
  _extendCut(event) {
    const { foreground, cutLine, cutText } = this;
    const start = this._cutStart;
    const end = this._pointerPosition(event);
    if (Math.hypot(end.x - start.x, end.y - start.y) < MIN_CUT_LENGTH) return;
    if (!foreground.hasPointerCapture(event.pointerId)) {
      foreground.setPointerCapture(event.pointerId);
    }

    const firstSide = this._memberIds.filter((id) => cross(start, end, this.centres.get(id)) > 0);
    const secondSide = this._memberIds.filter((id) => !firstSide.includes(id));
    this._cutSides = firstSide.length && secondSide.length ? [firstSide, secondSide] : null;

    setAttribute(cutLine, "x1", start.x);
    setAttribute(cutLine, "y1", start.y);
    setAttribute(cutLine, "x2", end.x);
    setAttribute(cutLine, "y2", end.y);
    // The text follows the pointer, but stays within the picture.
    setAttribute(cutText, "x", clamp(end.x, 70, this.size.width - 70));
    setAttribute(cutText, "y", Math.max(14, end.y - 10));
    const sideSizesText = `${firstSide.length} | ${secondSide.length}`;
    setText(cutText, this._cutSides ? sideSizesText : "draw between nodes");
    if (!cutLine.isConnected) this.layers.cut.replaceChildren(cutLine, cutText);
  }

  _endCut() {
    this._cutStart = null;
    this._cutSides = null;
    this.layers.cut.replaceChildren();
  }
}

/**
 * @param {Values} settings Those of one direction of a link.
 * @param {Values} [common] Those of all links.
 */
function hasOwnSpeed(settings, common = {}) {
  return LINK_SPEEDS.some((name) =>
    settings[name] && String(settings[name]) !== String(common[name])
  );
}

/**
 * Return whether every link has been given a latency, and not all the same one. The latencies then
 * describe distances, and none of them is a fault.
 * @param {Scene["links"]} links
 * @param {{a: string, b: string}[]} pairs The ends of the links that are in use.
 */
export function hasRegionalLatencies(links, pairs) {
  const latencies = new Set();
  for (const { a, b } of pairs) {
    const settings = linkSettings(links, a, b);
    if (!hasOwnSpeed(settings, links.get("*>*"))) return false;
    latencies.add(String(settings.latency));
  }
  return latencies.size > 1;
}

/** @param {string} id */
function clientBoxWidth(id) {
  return Math.max(MIN_CLIENT_WIDTH, measureText(id, 14, 650) + 14);
}

/** @param {string} text */
function clientTextWidth(text) {
  return measureText(text, 13, 650) + CLIENT_MARGIN;
}

/**
 * Return the innermost element around an event's target that matches a selector.
 * @param {Event} event
 * @param {string} selector
 */
function closest(event, selector) {
  return /** @type {Element} */ (event.target).closest(selector);
}
