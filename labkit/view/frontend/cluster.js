/* The picture of the cluster at one moment: nodes, links, messages in flight, partition. SVG, reusing its elements. */
import { coloured } from "./colours.js";
import { setAttribute, setText, svg } from "./dom.js";
import { votesAt } from "./film.js";
import { Flights } from "./flights.js";
import { Labels } from "./labels.js";
import { enclose, lane, place, within } from "./layout.js";
import { NodeShape } from "./nodes.js";
import { shortName } from "./words.js";

const LINKS_DRAWN_AT_MOST = 130;
const APART =
  7; /* pixels from the middle of a link to an arrow of causes, so that both directions are seen */
const KNOWN_AFTER =
  40; /* messages: then it is known who talks to whom, and links between others are not drawn */

/** @typedef {{type: "node" | "message" | "link", id: string | number}} Selection a link's id: "n1>n2", or "*>*" for
 * all */
/**
 * @typedef {object} Emphasis
 * @property {Selection | null} selected
 * @property {Map<string, string>} pending  node -> the word for what was asked of it
 * @property {Set<string>} ticked  nodes chosen for one side of a partition
 * @property {Set<string>} markedNodes
 * @property {Set<number>} markedFlights  seqs of sends
 * @property {boolean} reducedMotion  draw each flight as an arrow that does not move
 * @property {Map<string, import("./types.d.ts").Glyph>} glyphs
 * @property {import("./types.d.ts").Caption | undefined} caption  what is told now
 * @property {import("./film.js").Film} film
 * @property {import("./types.d.ts").Cause[]} causes  what led to it, if the reader asked
 */

export class Picture {
  /** @param {import("./trace.js").Trace} trace
   * @param {{onnode: (id: string) => void, onmessage: (seq: number) => void, onclear: () => void,
   * onlink?: (link: string) => void, onsplit: (groups: string[][]) => void, maySplit: () => boolean, palette: () =>
   * Object<string, string>}} handlers */
  constructor(trace, handlers) {
    this.trace = trace;
    this.handlers = handlers;
    this.layers = Object.fromEntries(
      ["links", "hulls", "causes", "hits", "nodes", "clients", "labels", "bubbles", "cut"].map(
        (name) => [name, svg("g", { class: `lk-${name}` })],
      ),
    );
    const { links, hulls, causes, ...above } = this.layers;
    this.ground = svg("svg", { class: "lk-ground", "aria-hidden": "true" }, links, hulls, causes);
    this.element = svg(
      "svg",
      { class: "lk-picture", role: "group", "aria-label": "The cluster" },
      Object.values(above),
    );
    this.shapes = new Map(
      trace.nodes.map((id) => [id, new NodeShape(id, { onopen: handlers.onnode })]),
    );
    this.layers.nodes.append(...[...this.shapes.values()].map((shape) => shape.body));
    this.layers.bubbles.append(...[...this.shapes.values()].map((shape) => shape.bubble));
    this.flights = new Flights(handlers.palette);
    /** what stands in a page: the messages between the links and the nodes */
    this.parts = [this.ground, this.flights.canvas, this.element];
    this.labels = new Labels(this.layers.labels);
    this.size = { width: 0, height: 0 };
    this.clientCount = 0;
    this._cutting();
  }

  /** @param {number} width @param {number} height */
  resize(width, height) {
    this.size = { width, height };
    for (const layer of [this.ground, this.element]) {
      setAttribute(layer, "viewBox", `0 0 ${width} ${height}`);
    }
    this.flights.resize(width, height);
    this._place();
  }

  _place() {
    const { width, height } = this.size;
    if (!width) return;
    this.clientCount = this.trace.clients.length;
    this.positions = this.trace.positions;
    const { places, clientPlaces, r, gap } = place(
      this.trace.positions,
      width,
      height,
      this.clientCount,
    );
    this.r = r;
    this.gap = gap;
    this.at = new Map(this.trace.nodes.map((id, i) => [id, places[i]]));
    this.trace.clients.forEach((id, i) => this.at.set(id, clientPlaces[i]));
    for (const [id, shape] of this.shapes) {
      const at = this.at.get(id);
      const room = Math.max(24, 2 * Math.min(this._roomBeside(id), at.x - 4, width - at.x - 4));
      shape.move(at, r, room, this._roomBelow(id, room));
    }
    this.layers.clients.replaceChildren(...this.trace.clients.map((id) => {
      const { x, y } = this.at.get(id);
      const roomy = height / (this.clientCount + 1) > 56;
      return svg(
        "g",
        { class: "lk-client", transform: `translate(${x} ${y})` },
        svg("rect", { x: -27, y: -15, width: 54, height: 30, rx: 7 }),
        svg("text", { dy: "0.35em" }, shortName(id, 7)),
        svg("text", { class: "lk-state", x: roomy ? -27 : 32, y: roomy ? 28 : 0, dy: "0.35em" }),
      );
    }));
    const ids = this.trace.nodes;
    const pairs = this.trace.edges ?? ids.flatMap((a, i) => ids.slice(i + 1).map((b) => [a, b]));
    const drawn = this.trace.edges || pairs.length <= LINKS_DRAWN_AT_MOST ? pairs : [];
    this.links = drawn.filter(([a, b]) => this.at.has(a) && this.at.has(b)).map(([a, b]) => {
      const [p, q] = [this.at.get(a), this.at.get(b)];
      const ends = { x1: p.x, y1: p.y, x2: q.x, y2: q.y };
      const hit = svg("line", {
        ...ends,
        class: "lk-link-hit",
        onclick: (event) => {
          if (this.justCut || !this.handlers.onlink) return;
          event.stopPropagation();
          this.handlers.onlink(`${a}>${b}`);
        },
      }, svg("title", {}, `${a} – ${b}`));
      return { a, b, hit, element: svg("line", { ...ends, class: "lk-link" }) };
    });
    this.layers.links.replaceChildren(...this.links.map(({ element }) => element));
    this.layers.hits.replaceChildren(...this.links.map(({ hit }) => hit));
    this.hullKey = null;
  }

  /** Half the width that a node has for itself and for what it carries. @param {string} id */
  _roomBeside(id) {
    const { x, y } = this.at.get(id);
    let room = 140;
    for (const [other, at] of this.at) {
      if (other !== id && Math.abs(at.y - y) < 2 * this.r + 44) {
        room = Math.min(room, Math.abs(at.x - x) / 2 - 2);
      }
    }
    return Math.max(this.r, room);
  }

  /** How far down a node may reach with what it carries. @param {string} id @param {number} room pixels of its width */
  _roomBelow(id, room) {
    const { x, y } = this.at.get(id);
    const below = [...this.at.values()].filter((at) =>
      at.y > y && Math.abs(at.x - x) < room / 2 + this.r
    );
    return Math.min(this.size.height - 2, ...below.map((at) => at.y - this.r - 24)) - y;
  }

  /** @param {import("./types.d.ts").Scene} scene @param {Emphasis} emphasis */
  draw(scene, emphasis) {
    if (!this.size.width) return;
    if (this.trace.clients.length !== this.clientCount || this.trace.positions !== this.positions) {
      this._place();
    }
    const crossing = this._hulls(scene);
    const votes = votesAt(emphasis.caption, scene.time);
    const voted = new Map(
      Object.entries(votes).flatMap(([id, { from }]) =>
        from.filter((one) => one !== id).map((one) => [one, id])
      ),
    );
    const violated =
      scene.mark?.kind === "violation"; /* then only the nodes that it is about stand out */
    const lit = new Set(emphasis.causes.map(({ node }) => node));
    const absent = new Set(scene.nodes.filter(({ record }) => !record.member).map(({ id }) => id));
    for (const node of scene.nodes) {
      this.shapes.get(node.id).body.style.display = absent.has(node.id) ? "none" : "";
      this.shapes.get(node.id).draw(node, {
        ballot: votes[node.id],
        voted: voted.get(node.id),
        voters: scene.counts.nodes,
        carry: emphasis.film.carries[node.id],
        state: node.up && !violated ? coloured(emphasis.film, node.id, scene.time, node) : {},
        lit: lit.has(node.id),
        selected: emphasis.selected?.type === "node" && emphasis.selected.id === node.id,
        ticked: emphasis.partitionSide.has(node.id),
        pending: emphasis.pending.get(node.id),
        marked: emphasis.marked.nodes.has(node.id),
        side: crossing && node.group >= 0 ? String.fromCharCode(65 + node.group) : "",
      });
    }
    this._clients(scene, emphasis);
    for (const node of scene.nodes) {
      if (!node.note && this.shapes.get(node.id).bubble.style.display) continue;
      this.shapes.get(node.id).say(
        [...this.at].filter(([id]) => id !== node.id).map(([, at]) => at),
        this.size.width,
        this.size.height,
      );
    }
    const down = new Set(scene.nodes.filter((node) => !node.up).map((node) => node.id));
    const side = new Map(scene.nodes.map((node) => [node.id, node.group]));
    const busy = new Set(
      this._told(scene, emphasis).flatMap(({ from, to }) => [`${from}>${to}`, `${to}>${from}`]),
    );
    const { sends, usedLinks } = this.trace;
    const silent = (a, b) =>
      sends.length > KNOWN_AFTER && !usedLinks.has(`${a}>${b}`) && !usedLinks.has(`${b}>${a}`);
    for (const { a, b, element } of this.links) {
      element.style.display = absent.has(a) || absent.has(b) ? "none" : "";
      const severed = side.get(a) !== side.get(b) || scene.links.get(`${a}>${b}`)?.cut ||
        scene.links.get(`${b}>${a}`)?.cut;
      const settings = scene.links.get(`${a}>${b}`) ?? scene.links.get(`${b}>${a}`) ??
        scene.links.get("*>*");
      const troubled = settings &&
        ["loss", "latency", "duplicate", "reorder", "corrupt", "clog", "bandwidth"].some((name) =>
          settings[name]
        );
      const chosen = emphasis.selected?.type === "link" &&
        (emphasis.selected.id === `${a}>${b}` || emphasis.selected.id === `${b}>${a}` ||
          emphasis.selected.id === "*>*");
      setAttribute(
        element,
        "class",
        `lk-link ${busy.has(`${a}>${b}`) ? "lk-busy" : silent(a, b) ? "lk-silent" : ""} ${
          troubled ? "lk-troubled" : ""
        } ${chosen ? "lk-chosen" : ""} ${
          severed ? "lk-severed" : down.has(a) || down.has(b) ? "lk-idle" : ""
        }`,
      );
    }
    this._flights(scene, emphasis);
  }

  /** @param {import("./types.d.ts").Scene} scene @param {Emphasis} emphasis */
  _clients({ time }, { film, marked }) {
    this.trace.clients.forEach((id, i) => {
      const { text = "", colour } = coloured(film, id, time);
      const shape = this.layers.clients.children[i];
      setAttribute(shape, "class", marked.nodes.has(id) ? "lk-client lk-marked" : "lk-client");
      setAttribute(shape, "data-colour", colour ?? "");
      setText(shape.lastChild, text);
    });
  }

  /** Encloses each side of a partition. @param {import("./types.d.ts").Scene} scene @returns {boolean} whether
   * enclosures overlap */
  _hulls(scene) {
    const key = JSON.stringify(scene.groups);
    if (key === this.hullKey) return this.crossing;
    this.hullKey = key;
    this.crossing = false;
    const groups = (scene.groups ?? []).map((group) => group.filter((id) => this.at.has(id)));
    const shapes = groups.filter((group) => group.length).map((group, i) => {
      const points = group.map((id) => this.at.get(id));
      this.crossing ||= groups.some((other, j) =>
        j !== i && other.some((id) => within(this.at.get(id), points))
      );
      return svg("path", {
        class: `lk-hull lk-hull-${i % 4}`,
        d: enclose(points, this.r + (this.gap > 70 ? 17 : 8)),
      });
    });
    this.layers.hulls.replaceChildren(...shapes);
    return this.crossing;
  }

  /** The messages in flight that the story is about. @param {import("./types.d.ts").Scene} scene @param {Emphasis}
   * emphasis */
  _told({ flights }, { film }) {
    return flights.filter(({ seq }) => film.labels.has(this.trace.id[seq]));
  }

  /** @param {import("./types.d.ts").Scene} scene @param {Emphasis} emphasis */
  _flights(scene, emphasis) {
    const words = new Map(
      this._told(scene, emphasis).map((
        { seq },
      ) => [seq, emphasis.film.labels.get(this.trace.id[seq])]),
    );
    const labelled = this.gap > 2.4 * this.r
      ? this.labels.draw(
        scene.flights,
        words,
        this.at,
        this.r,
        emphasis.glyphs,
        this.size,
        emphasis.reducedMotion,
      )
      : new Set();
    this.flights.draw(scene.flights, this.at, this.r, {
      ...emphasis,
      markedFlights: emphasis.marked.flights,
      matter: words,
      labelled,
    });
    this._causes(emphasis.causes);
  }

  /** The messages that led to what is told, as numbered arrows, the first cause first. @param
   * {import("./types.d.ts").Cause[]} causes */
  _causes(causes) {
    const key = `${causes.map(({ seq }) => seq)} ${this.size.width} ${this.size.height}`;
    if (key === this.causesKey) return;
    this.causesKey = key;
    const arrows = [...causes].reverse().map(({ send }, i) => ({ send, number: i + 1 })).filter((
      { send },
    ) => send >= 0);
    this.layers.causes.replaceChildren(...arrows.flatMap(({ send, number }) => {
      const [from, to] = [this.at.get(this.trace.node[send]), this.at.get(this.trace.peer[send])];
      if (!from || !to) return [];
      const { x1, y1, x2, y2, ux, uy } = lane(from, to, this.r);
      const point = (part, back, side) =>
        `${(x1 + (x2 - x1) * part - back * ux - (side + APART) * uy).toFixed(1)} ${
          (y1 + (y2 - y1) * part - back * uy + (side + APART) * ux).toFixed(1)
        }`;
      const arrow = `M${point(0, 0, 0)}L${point(1, 0, 0)}M${point(1, 11, 6)}L${point(1, 0, 0)}L${
        point(1, 11, -6)
      }`;
      return [
        svg("path", { class: "lk-cause", d: arrow }),
        svg(
          "g",
          { class: "lk-cause-number", transform: `translate(${point(0.36, 0, 0)})` },
          svg("circle", { r: 10 }),
          svg("text", { dy: "0.35em" }, String(number)),
        ),
      ];
    }));
  }

  /** Where the pointer is, in the picture's pixels. @param {MouseEvent} event */
  _point(event) {
    const box = this.element.getBoundingClientRect();
    return {
      x: ((event.clientX - box.left) * this.size.width) / box.width,
      y: ((event.clientY - box.top) * this.size.height) / box.height,
    };
  }

  /** The message under the pointer, unless a node is. @param {MouseEvent} event @returns {{seq: number} | null} */
  _flightAt(event) {
    const target = /** @type {Element} */ (event.target);
    if (target.closest(".lk-node")) return null;
    const label = target.closest(".lk-label");
    if (label) return { seq: Number(label.getAttribute("data-seq")) };
    const { x, y } = this._point(event);
    return this.flights.near(x, y);
  }

  /** A line drawn across the picture splits the network in two; a click chooses the message that is there. */
  _cutting() {
    const line = svg("line", { class: "lk-cut-line" });
    const text = svg("text", { class: "lk-cut-text" });
    let from = null;
    let sides = null;
    const stop = () => {
      from = null;
      sides = null;
      this.layers.cut.replaceChildren();
    };
    this.element.addEventListener("pointerdown", (event) => {
      if (event.target.closest(".lk-node") || event.button || !this.handlers.maySplit()) return;
      from = this._point(event);
    });
    this.element.addEventListener("pointermove", (event) => {
      if (!from) {
        this.element.style.cursor = this._flightAt(event) ? "pointer" : "";
        return;
      }
      const to = this._point(event);
      if (Math.hypot(to.x - from.x, to.y - from.y) < 24) return;
      if (!this.element.hasPointerCapture(event.pointerId)) {
        this.element.setPointerCapture(event.pointerId);
      }
      const nodes = this.trace.nodes.map((id) => ({ id, ...this.at.get(id) }));
      const left = nodes.filter(({ x, y }) =>
        (to.x - from.x) * (y - from.y) - (to.y - from.y) * (x - from.x) > 0
      ).map((
        { id },
      ) => id);
      const right = this.trace.nodes.filter((id) => !left.includes(id));
      sides = left.length && right.length ? [left, right] : null;
      for (const [name, value] of Object.entries({ x1: from.x, y1: from.y, x2: to.x, y2: to.y })) {
        line.setAttribute(name, String(value));
      }
      text.setAttribute("x", String(Math.min(Math.max(to.x, 70), this.size.width - 70)));
      text.setAttribute("y", String(Math.max(14, to.y - 10)));
      setText(text, sides ? `${left.length} | ${right.length}` : "draw between nodes");
      if (!line.isConnected) this.layers.cut.replaceChildren(line, text);
    });
    this.element.addEventListener("pointerup", () => {
      if (sides) this.handlers.onsplit(sides);
      this.justCut = Boolean(sides);
      stop();
    });
    this.element.addEventListener("pointercancel", stop);
    this.element.addEventListener("click", (event) => {
      const flight = this.justCut ? null : this._flightAt(event);
      if (flight) {
        event.stopImmediatePropagation();
        this.handlers.onmessage(flight.seq);
      }
    }, { capture: true });
    this.element.addEventListener("click", () => {
      if (!this.justCut) this.handlers.onclear();
      this.justCut = false;
    });
  }
}
