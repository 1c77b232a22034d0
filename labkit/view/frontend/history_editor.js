/* An editor for small histories. The text is the history: what is drawn is read from it, and every change writes it. */
import { focusedElement, html, setChildren } from "./dom.js";

const OPERATION = /([WR])\((\w+)\)(\w+)(-*\??)(?=\s|$)/gi;
const CLIENTS = ["Ann", "Bob", "Cho", "Dan"];

/** @typedef {{client: string, letter: string, key: string, value: string, open: string, from: number, to: number}} Op
 * `to` is the column after its last letter */
/** @typedef {{client: string, ops: Op[]}} Line */

/** @param {string} text @returns {Line[]} */
function read(text) {
  return text.split("\n").filter((line) => line.trim()).map((line) => {
    const client = line.split(":")[0].trim();
    const ops = [...line.matchAll(OPERATION)].map((found) => ({
      client,
      letter: found[1].toUpperCase(),
      key: found[2],
      value: found[3],
      open: found[4].endsWith("?") ? "?" : "",
      from: found.index,
      to: found.index + found[0].length,
    }));
    return { client, ops };
  });
}

/** @param {Op} op @returns {string} the least that says it */
const word = ({ letter, key, value, open }) => `${letter}(${key})${value}${open}`;

/** @param {Line[]} lines @returns {string} */
function write(lines) {
  return lines.map(({ client, ops }) =>
    ops.reduce((line, op) => {
      const [said, length] = [word(op), op.to - op.from];
      const dashes = "-".repeat(Math.max(0, length - said.length));
      return line.padEnd(op.from) + (op.open ? said.slice(0, -1) + dashes + "?" : said + dashes);
    }, `${client}:`)
  ).join("\n");
}

class Editor {
  /** @param {any} model @param {HTMLElement} root */
  constructor(model, root) {
    this.model = model;
    this.root = root;
    this.lines = read(model.get("text"));
    this.chosen = ""; /* the operation that the tools change: its client and column */
    this.asked = ""; /* the model whose evidence is marked */
    this.rows = html("div", { class: "rows", role: "group", "aria-label": "History" });
    this.tools = html("div", { class: "tools" });
    this.models = html("div", { class: "models", "aria-live": "polite" });
    this.text = html("textarea", {
      rows: 4,
      "data-key": "text",
      spellcheck: "false",
      "aria-label": "The same history as text",
      "data-lm-suppress-shortcuts": "true",
      oninput: () => {
        this.lines = read(this.text.value);
        this.tell();
      },
    });
    root.append(this.rows, this.tools, this.models, this.text);
    this.text.value = model.get("text");
    this.draw();
  }

  /** Writes down what was drawn. */
  put() {
    this.text.value = write(this.lines);
    this.tell();
  }

  tell() {
    this.model.set("text", this.text.value);
    this.model.save_changes();
    this.draw();
  }

  get ops() {
    return this.lines.flatMap(({ ops }) => ops);
  }

  /** @param {Op} op */
  name(op) {
    return `${op.client}@${op.from}`;
  }

  draw() {
    const focus = focusedElement(this.rows)?.dataset.key;
    const length = Math.max(40, ...this.ops.map(({ to }) => to + 2));
    const left = Math.min(...this.ops.map(({ from }) => from), 5);
    const verdict = this.verdict();
    const marked = new Set(
      this.model.get("error") ? [] : verdict?.core.map(([client, at]) => `${client}@${at}`),
    );
    setChildren(
      this.rows,
      ...this.lines.map((line) =>
        html(
          "div",
          { class: "row" },
          html("span", { class: "client" }, line.client),
          html(
            "div",
            { class: "line", style: `width:calc(${length - left} * var(--c))` },
            line.ops.map((op) => this.box(op, line, left, marked)),
          ),
          ["W", "R"].map((letter) =>
            html("button", {
              type: "button",
              class: "add",
              "data-key": `${line.client} ${letter}`,
              title: letter === "W" ? `${line.client} writes` : `${line.client} reads`,
              onclick: () => this.add(line, letter),
            }, letter === "W" ? "+ write" : "+ read")
          ),
        )
      ),
    );
    this.drawTools();
    this.drawModels(verdict);
    const again = focus &&
      this.root.querySelector(focus === "op" ? ".op.chosen" : `[data-key="${focus}"]`);
    if (again) /** @type {HTMLElement} */ (again).focus();
  }

  /** @param {Op} op @param {Line} line @param {number} left @param {Set<string>} marked */
  box(op, line, left, marked) {
    const name = this.name(op);
    const kind = `${op.letter === "R" ? " read" : ""}${marked.has(name) ? " marked" : ""}`;
    return html("button", {
      type: "button",
      "data-key": "op",
      class: `op${kind}${name === this.chosen ? " chosen" : ""}`,
      style: `left:calc(${op.from - left} * var(--c));width:calc(${op.to - op.from} * var(--c))`,
      "aria-label": `${op.client} ${
        op.letter === "W" ? "writes" : "reads"
      } ${op.key} = ${op.value}`,
      title: "Drag it, or drag one end. Keys: ← → move it, Shift+← → resize it, Delete",
      onpointerdown: (event) => this.drag(event, op, line),
      onfocus: () => name !== this.chosen && this.choose(name),
      onkeydown: (event) => this.key(event, op, line),
    }, word(op));
  }

  /** @param {string} name */
  choose(name) {
    this.chosen = name;
    for (const box of this.rows.querySelectorAll(".op")) box.classList.remove("chosen");
    const place = this.ops.findIndex((op) => this.name(op) === name);
    this.rows.querySelectorAll(".op")[place]?.classList.add("chosen");
    this.drawTools();
  }

  /** Moves an operation's ends as far as its neighbours let it. @param {Op} op @param {Line} line @param {number} from
   * @param {number} to */
  move(op, line, from, to) {
    const [least, place] = [word(op).length, line.ops.indexOf(op)];
    const first = place ? line.ops[place - 1].to + 1 : line.client.length + 2;
    const last = line.ops[place + 1] ? line.ops[place + 1].from - 1 : Infinity;
    if (from < first || to > last || to - from < least) return;
    Object.assign(op, { from, to });
    this.chosen = this.name(op);
    this.put();
  }

  /** @param {PointerEvent} event @param {Op} op @param {Line} line */
  drag(event, op, line) {
    this.choose(this.name(op));
    const box = /** @type {HTMLElement} */ (event.currentTarget).getBoundingClientRect();
    const column = box.width / (op.to - op.from);
    const [from, to, at] = [op.from, op.to, event.clientX];
    const [starts, ends] = [
      at - box.left > 8,
      box.right - at > 8,
    ]; /* does this end stay while the other moves? */
    const follow = (/** @type {PointerEvent} */ moved) => {
      const by = Math.round((moved.clientX - at) / column);
      const [left, right] = [from + (ends ? by : 0), to + (starts ? by : 0)];
      if (left !== op.from || right !== op.to) this.move(op, line, left, right);
    };
    const stop = () => {
      removeEventListener("pointermove", follow);
      removeEventListener("pointerup", stop);
    };
    addEventListener("pointermove", follow);
    addEventListener("pointerup", stop);
  }

  /** @param {KeyboardEvent} event @param {Op} op @param {Line} line */
  key(event, op, line) {
    const by = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (by) this.move(op, line, op.from + (event.shiftKey ? 0 : by), op.to + by);
    else if (event.key === "Delete" || event.key === "Backspace") this.remove(op, line);
    else return;
    event.preventDefault();
    event.stopPropagation();
  }

  /** @param {Op} op @param {Line} line */
  remove(op, line) {
    line.ops.splice(line.ops.indexOf(op), 1);
    this.put();
  }

  /** A new operation, after all others. @param {Line} line @param {string} letter */
  add(line, letter) {
    const last = this.ops.reduce(
      (one, op) => (one && one.to >= op.to ? one : op),
      /** @type {Op | null} */ (null),
    );
    const key = last?.key ?? "x";
    const written = this.ops.filter((op) => op.letter === "W").map(({ value }) =>
      Number(value) || 0
    );
    const newest = this.ops.findLast((op) => op.letter === "W" && op.key === key);
    const value = letter === "W" ? String(Math.max(0, ...written) + 1) : newest?.value ?? "nil";
    const from = Math.max(last ? last.to + 1 : 0, line.client.length + 2);
    const op = { client: line.client, letter, key, value, open: "", from, to: from };
    op.to += word(op).length;
    line.ops.push(op);
    this.chosen = this.name(op);
    this.put();
  }

  /** Changes what an operation says; it grows if it must, and pushes those after it on its line. @param {Op} op
   * @param {Partial<Op>} change */
  change(op, change) {
    Object.assign(op, change);
    const line = this.lines.find(({ ops }) => ops.includes(op));
    let free = 0;
    for (const one of line.ops) {
      const length = Math.max(one.to - one.from, word(one).length);
      one.from = Math.max(one.from, free);
      one.to = one.from + length;
      free = one.to + 1;
    }
    this.put();
  }

  drawTools() {
    const op = this.ops.find((one) => this.name(one) === this.chosen);
    const free = CLIENTS.find((client) => !this.lines.some((line) => line.client === client));
    const more = free && this.lines.length < 4 &&
      html("button", {
        type: "button",
        "data-key": "client",
        onclick: () => {
          this.lines.push({ client: free, ops: [] });
          this.put();
        },
      }, "+ client");
    if (!op) {
      return setChildren(this.tools, more, html("span", {}, "Click an operation to change it."));
    }
    const values = [
      "nil",
      ...this.ops.filter((one) => one.letter === "W" && one.key === op.key).map((one) => one.value),
    ];
    const line = this.lines.find(({ ops }) => ops.includes(op));
    setChildren(
      this.tools,
      more,
      html("span", {}, `${op.client} ${op.letter === "W" ? "writes" : "reads"}`),
      pick("Key", [...new Set(["x", "y", "z", op.key])], op.key, (key) => this.change(op, { key })),
      html("span", {}, "="),
      op.letter === "R"
        ? pick(
          "Value",
          [...new Set([...values, op.value])],
          op.value,
          (value) => this.change(op, { value }),
        )
        : html("input", {
          value: op.value,
          "aria-label": "Value",
          "data-key": "Value",
          onchange: (event) =>
            /^\w+$/.test(event.target.value) && this.change(op, { value: event.target.value }),
        }),
      html("button", { type: "button", onclick: () => this.remove(op, line) }, "Delete"),
    );
  }

  /** What the kernel says of the model whose evidence is marked: the one asked for, or the first that forbids this. */
  verdict() {
    const all = this.model.get("verdicts");
    return all.find(({ model }) => model === this.asked) ??
      all.find(({ outcome }) => outcome === "violated");
  }

  /** @param {any} shown */
  drawModels(shown) {
    const wrong = this.model.get("error");
    if (wrong) return setChildren(this.models, html("span", {}, "✗"), html("span", {}, wrong));
    setChildren(
      this.models,
      ...this.model.get("verdicts").flatMap(({ model, outcome, sign, why }) => [
        html("button", {
          type: "button",
          class: outcome,
          "data-key": model,
          "aria-pressed": String(model === shown?.model),
          onclick: () => {
            this.asked = model;
            this.draw();
          },
        }, `${sign} ${model}`),
        html("span", {}, why),
      ]),
    );
  }
}

/** @param {string} label @param {string[]} options @param {string} value @param {(value: string) => void} then */
function pick(label, options, value, then) {
  const choices = options.map((one) => html("option", { selected: one === value }, one));
  return html(
    "select",
    { "aria-label": label, "data-key": label, onchange: (event) => then(event.target.value) },
    choices,
  );
}

export default {
  render({ model, el }) {
    const root = html("div", { class: "labkit-editor", "data-lm-suppress-shortcuts": "true" });
    root.append(html("style", {}, model.get("_css")));
    el.append(root);
    const editor = new Editor(model, root);
    const judged = () => editor.draw();
    model.on("change:verdicts change:error", judged);
    return () => {
      model.off("change:verdicts change:error", judged);
      root.remove();
    };
  },
};
