/* The questions of a cell: cards for the answered ones, then the open one with buttons, a field or clickable nodes. */
import { html } from "./dom.js";

const PATIENCE = 4000; /* milliseconds without a reply before the learner is told */
const NO_REPLY =
  "The kernel has not replied. If it is busy, please wait. If it was restarted, run this cell again.";

class Panel {
  /** @param {any} model @param {HTMLElement} root */
  constructor(model, root) {
    this.model = model;
    /** @type {string[]} the HTML of the cards on the page */
    this.shown = [];
    this.cards = html("div", { "aria-live": "polite" });
    this.controls = html("div");
    this.status = html("p", { role: "status" });
    root.append(html("style", {}, model.get("_css")), this.cards, this.controls, this.status);
  }

  /** Cards that have not changed stay in place, so that their animations keep playing. */
  draw() {
    const { cards, question, reset, fallback } = this.model.get("content");
    clearTimeout(this.timer);
    this.status.textContent = "";
    while (this.shown.some((card, index) => card !== cards[index])) {
      this.shown.pop();
      this.cards.lastChild.remove();
    }
    for (const card of cards.slice(this.shown.length)) this.cards.append(this.rendered(card));
    this.shown = [...cards];
    this.controls.replaceChildren();
    if (question) this.controls.append(this.question(question));
    if (reset) {
      const onclick = () => this.send({ reset: true });
      this.controls.append(html("button", { type: "button", class: "reset", onclick }, reset));
    }
    if (fallback) store(this.model.widget_manager?.context?.model, fallback);
  }

  /** @param {{html: string, options: string[], picture: string}} question */
  question({ html: text, options, picture }) {
    const give = (answer) => this.send({ answer });
    const asked = this.rendered(text);
    asked.classList.add("asked");
    const figure = html("div", { class: "picture" });
    figure.innerHTML = picture;
    for (const node of figure.querySelectorAll("[data-node]")) {
      node.addEventListener("click", () => give(node.getAttribute("data-node")));
    }
    const buttons = options.map((option) =>
      html("button", { type: "button", onclick: () => give(option) }, option)
    );
    const answers = html("div", { class: "answers" }, options.length ? buttons : numberField(give));
    return html("div", { class: "labkit-question" }, asked, figure, answers);
  }

  /** @param {Object<string, any>} message */
  send(message) {
    this.controls.querySelectorAll("button, input").forEach((control) =>
      control.setAttribute("disabled", "")
    );
    clearTimeout(this.timer);
    this.timer = setTimeout(() => (this.status.textContent = NO_REPLY), PATIENCE);
    try {
      this.model.send({ version: this.model.get("content").version, ...message });
    } catch {
      this.status.textContent = NO_REPLY; /* a restart has closed the connection */
    }
  }

  /** An element with this HTML. JupyterLab's own renderer also typesets formulas and resolves links to files.
   * @param {string} text @returns {HTMLElement} */
  rendered(text) {
    const registry = this.model.widget_manager?.rendermime;
    if (!registry?.createRenderer) return Object.assign(html("div"), { innerHTML: text });
    const renderer = registry.createRenderer("text/html");
    renderer.renderModel(registry.createModel({ data: { "text/html": text }, trusted: true }))
      .then(() => registry.latexTypesetter?.typeset(renderer.node));
    renderer.node.setAttribute("data-rendered", "");
    return renderer.node;
  }
}

/** Writes the static version into the notebook's outputs, so that it is saved with them. The kernel does the same, but
 * JupyterLab ignores that after a page reload.
 * @param {any} notebook JupyterLab's model of the notebook; undefined in other hosts
 * @param {{marker: string, data: Object<string, string>}} fallback */
function store(notebook, { marker, data }) {
  for (const { outputs } of notebook?.cells ?? []) {
    for (let index = 0; index < (outputs?.length ?? 0); index++) {
      const stored = outputs.get(index).data["text/html"];
      if (stored?.includes(marker) && stored !== data["text/html"]) {
        outputs.set(index, { output_type: "display_data", data, metadata: {} });
      }
    }
  }
}

/** A field for a number, and its button. @param {(answer: string) => void} give */
function numberField(give) {
  const field = html("input", {
    type: "number",
    step: "any",
    required: true,
    "aria-label": "Your prediction",
  });
  const send = () => field.reportValidity() && give(String(field.valueAsNumber));
  field.addEventListener("keydown", (event) => event.key === "Enter" && send());
  return [field, html("button", { type: "button", onclick: send }, "Submit")];
}

export default {
  render({ model, el }) {
    const root = html("div", { class: "labkit-questions", "data-lm-suppress-shortcuts": "true" });
    el.append(root);
    const panel = new Panel(model, root);
    const draw = () => panel.draw();
    model.on("change:content", draw);
    draw();
    return () => {
      model.off("change:content", draw);
      root.remove();
    };
  },
};
