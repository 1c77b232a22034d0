/* The buttons and the keys: play, steps, jumps, speed, and the faults that can be done by hand. */
import { button, html, icon, setAttribute, setChildren } from "./dom.js";
import { HELP, showKeys } from "./keys.js";
import { copyRow, popover } from "./popover.js";
import { Stepper } from "./stepper.js";
import { groupWords } from "./words.js";

const HASTES = [0.5, 1, 2, 4];
const SPEEDS = [0.02, 0.05, 0.1, 0.25, 0.5, 1, 2, 5, 10];

export class Controls {
  /** @param {import("./player.js").Player} player */
  constructor(player) {
    this.player = player;
    const { port } = player;
    this.playButton = button({
      icon: "play",
      title: "Play (Space)",
      kind: "lk-play",
      onclick: () => player.toggle(),
    });
    this.pace = this._pace();
    this.stepper = new Stepper(player.trace, { onchoose: (unit) => player.stepBy(unit) });
    this.now = button({
      icon: "live",
      text: port ? "now" : "end",
      title: port ? "Go to now (L)" : "Go to the end (End)",
      kind: "lk-now",
      onclick: () => player.goNow(),
    });
    this.element = html(
      "div",
      {
        class: "lk-controls",
        role: "toolbar",
        "aria-label": "Step through",
        title: HELP,
        hidden: true,
      },
      button({ icon: "previous", title: "Previous caption (P)", onclick: () => player.jump(-1) }),
      button({ icon: "back", title: "Step back (←)", onclick: () => player.step(-1) }),
      button({ icon: "forward", title: "Step forward (→)", onclick: () => player.step(1) }),
      button({ icon: "next", title: "Next caption (N)", onclick: () => player.jump(1) }),
      html("label", { class: "lk-pair" }, "by", this.stepper.element),
      this.now,
      button({
        icon: "bookmark",
        title: "Bookmarks, and a link to this moment (B)",
        onclick: () => player.bookmarks.open(),
      }),
      button({ text: "?", title: "Keys (?)", label: "Keys", onclick: () => showKeys(player.root) }),
    );
    this.door = button({
      text: "Step through",
      kind: "lk-plain",
      onclick: () => this.open(this.element.hidden),
    });
    setAttribute(this.door, "aria-expanded", "false");
    this.faultRow = html("div", {
      class: "lk-fault-row",
      role: "toolbar",
      "aria-label": "Faults",
      hidden: !port,
    });
    this.rowKey = "";
  }

  /** How fast it goes: at the film's own pace, or with even time. */
  _pace() {
    const { player } = this;
    const option = (value, text) => html("option", { value }, text);
    const speeds = [...new Set([...SPEEDS, ...(player.speed === null ? [] : [player.speed])])].sort(
      (a, b) => a - b,
    );
    const select = html(
      "select",
      {
        class: "lk-pace",
        title: "Playback speed",
        "aria-label": "Pace",
        onchange: () => this._paced(),
      },
      html(
        "optgroup",
        { label: "Slower at important events" },
        HASTES.map((paceFactor) =>
          option(
            `film ${paceFactor}`,
            paceFactor === 1
              ? "slower at important events"
              : `slower at important events, ${paceFactor}×`,
          )
        ),
      ),
      html(
        "optgroup",
        { label: "Constant speed: virtual seconds per real second" },
        speeds.map((speed) => option(`even ${speed}`, `constant speed, ${speed}×`)),
      ),
    );
    select.value = player.speed === null ? `film ${player.paceFactor}` : `even ${player.speed}`;
    return select;
  }

  _paced() {
    const [kind, value] = this.pace.value.split(" ");
    if (kind === "film") this.player.setPace(null, Number(value));
    else this.player.setPace(Number(value));
  }

  /** Whether the reader goes step by step. */
  get stepping() {
    return !this.element.hidden;
  }

  /** @param {boolean} open */
  open(open) {
    this.element.hidden = !open;
    setAttribute(this.door, "aria-expanded", String(open));
    this.player.refresh();
  }

  draw() {
    const { player } = this;
    const playing = player.playing ? "pause" : "play";
    if (this.shown !== playing) {
      this.shown = playing;
      setChildren(this.playButton, icon(playing));
      setAttribute(this.playButton, "title", player.playing ? "Pause (Space)" : "Play (Space)");
      setAttribute(this.playButton, "aria-label", player.playing ? "Pause" : "Play");
    }
    if (this.stepping) this.stepper.draw(player.unit);
    setAttribute(this.now, "aria-pressed", String(player.atNow || player.asking));
    if (player.port) this._faults();
  }

  _faults() {
    const { player } = this;
    const past = player.inPast();
    const split = player.scene?.groups ||
      [...(player.scene?.links.values() ?? [])].some((link) => link.cut || link.loss);
    const partitionSide = [...player.partitionSide];
    const key = `${past} ${
      Boolean(split)
    } ${player.splitting} ${partitionSide} ${player.port.faultCount} ${
      player.pending.has("partition")
    }`;
    if (key === this.rowKey) return;
    this.rowKey = key;
    const held = /** @type {HTMLElement | null} */ (this.faultRow.querySelector(":focus"))?.dataset
      .name;
    const made = (name, options) => {
      const one = button(options);
      one.dataset.name = name;
      return one;
    };
    const others = player.trace.nodes.filter((id) => !player.partitionSide.has(id));
    setChildren(
      this.faultRow,
      ...(player.splitting
        ? [
          html(
            "span",
            { class: "lk-hint" },
            partitionSide.length
              ? groupWords([partitionSide, others])
              : "Click the nodes on one side",
          ),
          partitionSide.length && others.length
            ? made("apply", {
              text: "Split",
              kind: "lk-primary",
              title: "Apply this partition",
              onclick: () => this._split(),
            })
            : null,
          made("cancel", {
            text: "Cancel",
            title: "Cancel the partition (Esc)",
            onclick: () => this._stopSplitting(),
          }),
        ]
        : [
          made("split", {
            icon: "split",
            text: "Partition",
            title:
              "Partition the network: select the nodes on one side, or draw a line between them",
            onclick: () => {
              player.splitting = true;
              player.refresh();
            },
          }),
          made("links", {
            text: "All links",
            title: "Set loss, delay and other faults for all links",
            onclick: () => player.select({ type: "link", id: "*>*" }),
          }),
          split
            ? made("heal", {
              icon: "heal",
              text: "Heal",
              title: "Heal the partition",
              onclick: () => player.fault("heal", []),
            })
            : null,
        ]),
      player.port.faultCount
        ? made("copy", {
          icon: "copy",
          text: `${player.port.faultCount} fault${
            player.port.faultCount === 1 ? "" : "s"
          } as Python`,
          title: "The faults injected into this run, as Python code",
          onclick: () => this._python(),
        })
        : null,
      past
        ? html(
          "small",
          { class: "lk-forks" },
          "You are in the past: any fault that you inject forks a new run",
        )
        : null,
    );
    if (held) {
      (this.faultRow.querySelector(`[data-name="${held}"]`) ??
        this.faultRow.querySelector("button"))?.focus();
    }
  }

  _split() {
    const { partitionSide, trace } = this.player;
    const sides = [[...partitionSide], trace.nodes.filter((id) => !partitionSide.has(id))];
    if (sides.every((side) => side.length)) this.player.fault("partition", sides);
  }

  _stopSplitting() {
    this.player.splitting = false;
    this.player.partitionSide.clear();
    this.player.refresh();
  }

  /** What was done to this run, to paste into a cell or a test. */
  _python() {
    popover(
      this.player.root,
      "python",
      "The injected faults, as Python",
      html(
        "p",
        {},
        "To reproduce this run, pass them to a cluster with the same code and seed: Cluster(…, faults=faults)",
      ),
      ...copyRow(`faults = ${this.player.port.faults}`),
    );
  }

  /** @param {1 | -1} direction */
  faster(direction) {
    const options = [...this.pace.selectedOptions[0].parentElement.children];
    const index = options.indexOf(this.pace.selectedOptions[0]);
    this.pace.value = options[Math.min(Math.max(index + direction, 0), options.length - 1)].value;
    this._paced();
  }

  /** To the buttons of what was chosen, else to those below the picture. */
  toFaults() {
    const { inspector } = this.player;
    (inspector.element.querySelector(".lk-row button") ?? this.faultRow.querySelector("button"))
      ?.focus({
        preventScroll: true,
      });
  }
}
