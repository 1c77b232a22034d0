/* The frame: the views that are shown, in their order, on the player's one cursor, and the menu that adds and removes
   them. */
import { button, focusedElement, html, setAttribute, setChildren, setText } from "./dom.js";
import { watchSize } from "./page.js";
import { FALLBACK_VIEWS, VIEWS } from "./views.js";

const SLOW = 90; /* milliseconds between two drawings of what is not drawn in every frame */

/** One view on the page: a heading, and below it the view itself, or a sentence that says why it has nothing to
 * show. */
class Place {
  /** @param {import("./types.d.ts").View} view @param {import("./trace.js").Trace} trace @param
   * {() => import("./types.d.ts").Handlers} handlers
   * @param {() => void} onclose @param {boolean} [twin]  it stands beside the same view of another run */
  constructor(view, trace, handlers, onclose, twin = false) {
    this.twin = twin;
    this.view = view;
    this.trace = trace;
    this.handlers = handlers;
    this.empty = html("p", { class: "lk-empty" });
    this.said = html("p", { class: "lk-said" });
    this.head = html(
      "div",
      { class: "lk-view-head" },
      html("h3", {}, view.title),
      button({
        icon: "close",
        title: `Remove this view: ${view.title}`,
        kind: "lk-tiny",
        onclick: onclose,
      }),
    );
    this.element = html(
      "div",
      {
        class: `lk-view lk-view-${view.name} ${view.bare ? "lk-bare" : "lk-panel"}`,
        role: "group",
        "aria-label": view.title,
        "data-view": view.name,
      },
      view.bare ? null : this.head,
      this.empty,
      this.said,
    );
  }

  /** Makes the view as soon as it has something to show. @returns {boolean} */
  ready() {
    if (this.panel) return true;
    if (this.asked === this.trace.length) return false;
    this.asked = this.trace.length;
    const missing = this.view.whyEmpty(this.trace);
    setChildren(
      this.empty,
      ...(missing ?? "").split("`").map((part, i) => (i % 2 ? html("code", {}, part) : part)),
    );
    this.empty.hidden = !missing;
    if (missing) return false;
    this.panel = this.view.create(this.trace, this.handlers());
    this.element.append(this.panel.element);
    if (this.view.isStage) {
      this.unwatch = watchSize(this.panel.element, () => {
        this.resize();
        this.handlers().refresh();
      });
    }
    if (this.twin) {
      for (const one of this.element.querySelectorAll("[role=region]")) {
        setAttribute(one, "role", "group"); /* one region of each name */
      }
    }
    this.resize(true);
    return true;
  }

  dispose() {
    this.unwatch?.();
  }

  /** @param {boolean} [anyway] */
  resize(anyway = false) {
    const { clientWidth: width, clientHeight: height } = this.panel?.element ?? this.element;
    const size = `${width} ${this.view.isStage ? height : ""}`;
    if (!this.panel || !width || (size === this.size && !anyway)) return;
    this.size = size;
    this.panel.resize?.(width);
  }

  /** @param {import("./types.d.ts").Scene} scene @param {import("./types.d.ts").Emphasis} emphasis @param {boolean} all */
  draw(scene, emphasis, all) {
    if (!(all || this.view.everyFrame) || !this.ready()) return;
    this.panel.draw(scene, emphasis);
    if (all && this.panel.text) setText(this.said, this.panel.text(scene));
  }
}

/** Keeps a view as high as it has been, so that what stands below it does not jump while time goes on; until the
 * page's width changes. */
class Heights {
  constructor() {
    /** @type {WeakMap<Element, {width: number, height: number}>} */
    this.known = new WeakMap();
    this.observer = new ResizeObserver((entries) => {
      for (const { target, borderBoxSize: [{ inlineSize: width, blockSize: height }] } of entries) {
        this._keep(/** @type {HTMLElement} */ (target), width, height);
      }
    });
  }

  /** @param {HTMLElement} element */
  watch(element) {
    this.observer.observe(element);
  }

  /** @param {HTMLElement} element @param {number} width @param {number} height */
  _keep(element, width, height) {
    const known = this.known.get(element);
    if (known && width === known.width && height <= known.height) return;
    const anew = known && width !== known.width;
    element.style.minHeight = anew ? "" : `${height}px`;
    this.known.set(element, { width, height: anew ? 0 : height });
  }
}

export class Frame {
  /** @param {import("./trace.js").Trace} trace @param {import("./types.d.ts").Handlers} handlers
   * @param {{names?: string[] | null, beside: HTMLElement[], onchange: (names: string[]) => void}} options `beside`:
   *   what stands
   *   beside the picture */
  constructor(trace, handlers, { names, beside, onchange }) {
    this.trace = trace;
    this.handlers = handlers;
    this.onchange = onchange;
    /** @type {Map<string, Place>} */
    this.places = new Map();
    /** @type {Map<string, Place>} the same views of another run, beside these */
    this.twins = new Map();
    /** @type
     * {{trace: import("./trace.js").Trace, own: string, name: string, handlers: import("./types.d.ts").Handlers} |
     * null} */
    this.other = null;
    this.heights = new Heights();
    this.beside = html("div", { class: "lk-beside" }, beside);
    this.stage = html("div", { class: "lk-story" });
    this.element = html("div", { class: "lk-views" });
    this.outside = (event) => {
      if (!event.composedPath().includes(this.menu)) this._open(false);
    };
    this.menu = this._menu();
    /** @type {Map<string, HTMLElement>} */
    this.buttons = new Map();
    this.doors = html("div", { class: "lk-door-row", role: "group", "aria-label": "Views" });
    this.show(names?.length ? names : FALLBACK_VIEWS);
  }

  /** The names of the views that are shown, in their order. */
  get names() {
    return [...this.places.keys()];
  }

  /** Shows these views and no others. Those that stay keep what they are. @param {string[]} names */
  show(names) {
    const known = names.filter((name) => VIEWS.has(name));
    this.places = new Map(
      known.map((name) => [
        name,
        this.places.get(name) ??
          new Place(VIEWS.get(name), this.trace, () => this.handlers, () => this.toggle(name)),
      ]),
    );
    const all = [...this.places.values()];
    const picture = all.find(({ view }) => view.isStage);
    const rest = all.filter((place) => place !== picture);
    this.stage.classList.toggle("lk-no-stage", !picture || Boolean(this.other));
    if (this.other) this._pair(picture, rest);
    else {
      for (const place of rest) this.heights.watch(place.element);
      setChildren(this.stage, this.beside, picture?.element);
      setChildren(this.element, ...rest.map((place) => place.element));
    }
    this.resize();
    this._tick();
    this.handlers.refresh();
  }

  /** Makes all views anew: a node has joined, and each has a row or a place for every node. */
  renew() {
    for (const place of this.places.values()) place.dispose();
    this.places = new Map([...this.places.keys()].map((name) => [name, null]));
    this.show(this.names);
  }

  /** Puts the views of another run beside these, or ends that.
   * @param {import("./trace.js").Trace | null} trace @param {{own: string, name: string}} [names] @param
   *   {(seq: number) => void} [goTo] to an event of that run */
  compare(trace, { own, name } = { own: "", name: "" }, goTo = () => {}) {
    const nothing = () => {};
    this.twins = new Map();
    this.other = trace && {
      trace,
      own,
      name,
      handlers: {
        ...this.handlers,
        goTo,
        clickNode: (id) => this.handlers.select({ type: "node", id }),
        fault: nothing,
        stepBy: nothing,
        whyNoFaults: () => "this is the other run",
      },
    };
    this.show(this.names);
  }

  /** Lays every view beside its twin. @param {Place | undefined} picture @param {Place[]} rest */
  _pair(picture, rest) {
    const { trace, own, name, handlers } = this.other;
    const both = picture ? [picture, ...rest] : rest;
    this.twins = new Map(
      both.map(({ view }) => [
        view.name,
        this.twins.get(view.name) ??
          new Place(view, trace, () => handlers, () => this.toggle(view.name), true),
      ]),
    );
    const pair = (place) =>
      html(
        "div",
        { class: "lk-twins" },
        html("div", { class: "lk-twin", "data-name": own }, place.element),
        html(
          "div",
          { class: "lk-twin lk-other", "data-name": name, role: "group", "aria-label": name },
          this.twins.get(place.view.name).element,
        ),
      );
    const names = html(
      "div",
      { class: "lk-twins lk-twin-names" },
      html("b", { class: "lk-run-name" }, own),
      html("b", { class: "lk-run-name" }, name),
    );
    setChildren(this.stage, this.beside, names, picture ? pair(picture) : null);
    setChildren(this.element, ...rest.map(pair));
  }

  /** Adds a view at the end, or removes it. @param {string} name */
  toggle(name) {
    this.show(
      this.places.has(name) ? this.names.filter((other) => other !== name) : [...this.names, name],
    );
    this.onchange(this.names);
    if (!this.element.parentElement?.contains(focusedElement(this.element))) this.opener.focus();
  }

  /** @param {boolean} [anyway] */
  resize(anyway = false) {
    for (const place of [...this.places.values(), ...this.twins.values()]) place.resize(anyway);
  }

  /** @param {import("./types.d.ts").Scene} scene @param {import("./types.d.ts").Emphasis} emphasis @param {boolean} all
   * draw the slower views too
   * @param {number} stamp @param
   *   {{scene: import("./types.d.ts").Scene, emphasis: import("./types.d.ts").Emphasis, over: boolean} | null} [other]
   *   the other run's, and whether
   * it has not come that far @returns {boolean} whether all was drawn */
  draw(scene, emphasis, all, stamp, other = null) {
    const whole = all || stamp - (this.drawn ?? -1000) >= SLOW;
    if (whole) this.drawn = stamp;
    for (const place of this.places.values()) place.draw(scene, emphasis, whole);
    if (other) {
      for (const twin of this.twins.values()) twin.draw(other.scene, other.emphasis, whole);
    }
    for (const element of [this.stage, this.element]) {
      element.classList.toggle("lk-over", Boolean(other?.over));
    }
    if (whole) this._doors();
    return whole;
  }

  dispose() {
    this._open(false);
    this.heights.observer.disconnect();
    for (const place of [...this.places.values(), ...this.twins.values()]) place.dispose();
  }

  /** Takes the focus to a node, where one of the views can. @param {string} id */
  focus(id) {
    return [...this.places.values()].some(({ panel }) => panel?.focus?.(id));
  }

  /** Lights up what an event could know, in the view that can; false if it is not shown. */
  light() {
    const panel = [...this.places.values()].map((place) => place.panel).find((one) =>
      one?.toggleCauses
    );
    panel?.toggleCauses();
    return Boolean(panel);
  }

  /** A button for each view that is made for a run like this. */
  _doors() {
    if (this.doored === this.trace.length && this.doors.childElementCount) return;
    this.doored = this.trace.length;
    const offered = [...VIEWS.values()].filter(({ buttonOrder }) => buttonOrder).sort((a, b) =>
      a.buttonOrder - b.buttonOrder
    );
    const fit = offered.filter(({ name, whyEmpty }) =>
      this.places.has(name) || !whyEmpty(this.trace)
    ).map(({ name }) => name);
    if (`${fit}` === this.fit) return;
    this.fit = `${fit}`;
    this.buttons = new Map(fit.map((name) => [
      name,
      this.buttons.get(name) ??
        button({ text: VIEWS.get(name).title, kind: "lk-plain", onclick: () => this.toggle(name) }),
    ]));
    setChildren(this.doors, ...this.buttons.values(), this.menu);
    this._tick();
  }

  _menu() {
    this.opener = button({
      text: "More…",
      title: "Choose what is shown",
      kind: "lk-plain",
      onclick: () => this._open(this.list.hidden),
    });
    setAttribute(this.opener, "aria-expanded", "false");
    this.boxes = new Map(
      [...VIEWS.values()].map(({ name }) => [
        name,
        html("input", { type: "checkbox", onchange: () => this.toggle(name) }),
      ]),
    );
    this.reasons = new Map([...VIEWS.keys()].map((name) => [name, html("small", {})]));
    this.list = html(
      "div",
      { class: "lk-menu", role: "group", "aria-label": "Views", tabindex: -1, hidden: true },
      [...VIEWS.values()].map(({ name, title }) =>
        html(
          "label",
          {},
          this.boxes.get(name),
          html("span", {}, title, html("code", {}, name), this.reasons.get(name)),
        )
      ),
    );
    const menu = html("div", { class: "lk-menu-holder" }, this.opener, this.list);
    menu.addEventListener("keydown", (event) => this._key(event));
    menu.addEventListener("focusout", (event) => {
      if (event.relatedTarget && !menu.contains(/** @type {Node} */ (event.relatedTarget))) {
        this._open(false);
      }
    });
    return menu;
  }

  _open(open) {
    this.list.hidden = !open;
    setAttribute(this.opener, "aria-expanded", String(open));
    document[open ? "addEventListener" : "removeEventListener"]("pointerdown", this.outside);
    if (!open) return;
    for (const [name, { whyEmpty }] of VIEWS) {
      setText(this.reasons.get(name), (whyEmpty(this.trace) ?? "").split(/[:.]/)[0]);
    }
    this.boxes.values().next().value.focus();
  }

  /** The arrows walk through the menu; the player's keys rest while it has the focus. @param {KeyboardEvent} event */
  _key(event) {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    event.stopPropagation();
    const boxes = [...this.boxes.values()];
    const here = boxes.findIndex((box) => box === event.target);
    const to =
      { ArrowDown: here + 1, ArrowUp: here - 1, Home: 0, End: boxes.length - 1 }[event.key];
    if (event.key === "Escape") {
      this._open(false);
      this.opener.focus();
    } else if (to === undefined || this.list.hidden) return;
    else boxes[(to + boxes.length) % boxes.length].focus();
    event.preventDefault();
  }

  _tick() {
    for (const [name, one] of this.buttons) {
      setAttribute(one, "aria-pressed", String(this.places.has(name)));
    }
    for (const [name, box] of this.boxes) box.checked = this.places.has(name);
  }
}
