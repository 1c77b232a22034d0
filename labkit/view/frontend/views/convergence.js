/* The convergence of replicas: which of them hold the same value, how many different values there
   are over time, and since when all agree. */
import { Levels } from "../bins.js";
import { Choice, choiceRow } from "../choice.js";
import { html, setChildren, setText, svg } from "../dom.js";
import { HUE_COUNT } from "../format.js";
import { gather } from "../gather.js";
import { outline, SHAPES } from "../glyphs.js";
import { addTo, appendTo, gatherWith, getOrCreate, latestChange } from "../indexes.js";
import { AttributeUsage, attributeWithMeaning } from "../spread.js";
import { setRowName, StripTable } from "../strip.js";
import { clip, formatSeconds, plural, repr } from "../words.js";

/** @import { Strip } from "../strip.js" */
/** @import { Trace } from "../trace.js" */
/** @import { Handlers, Scene, SceneNode, Value, View } from "../types.d.ts" */

const MAX_GROUP_CARDS = 10;
/** The description for screen readers mentions this many of the largest groups. */
const GROUPS_IN_TEXT = 5;
const GROUP_LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZ";
const STRIP_HEIGHT = 46;
/** A period of agreement that is narrower than this many pixels is not drawn. */
const MIN_AGREEMENT_WIDTH = 0.4;
const LEGEND = "Same shape and letter: the same value; A is the most common one now. " +
  "Thick line below: all running replicas agree.";

/**
 * The replicas at one moment.
 * @typedef {object} Snapshot
 * @property {string} attribute The attribute that is compared.
 * @property {ReplicaHistory} history
 * @property {Group[]} groups The largest first.
 * @property {SceneNode[]} withoutValue
 * @property {number | null} agreedSince The event since which there has been only one value.
 */

/**
 * The replicas that hold one value.
 * @typedef {{valueId: number, value: Value, nodes: string[]}} Group
 */

/** @type {View} */
export const convergenceView = {
  name: "convergence",
  title: "Convergence of replicas",
  whyEmpty(trace) {
    if (gather(trace, AttributeUsage).shared().length) return null;
    return "No two nodes have a value to compare yet: a public attribute that all replicas have, " +
      "such as `value`. Run the cluster for longer, or name your attribute: " +
      '`drawn = {"replica": "counts"}`.';
  },
  create: (trace, handlers) => new ConvergencePanel(trace, handlers),
};

/** The values of one attribute at all running nodes, over time. Equal values share a numeric id. */
class ReplicaHistory {
  /**
   * For each node, the changes of its value. A `valueId` of null means that it has no value.
   * @type {Map<string, {seq: number, valueId: number | null}[]>}
   */
  changesByNode = new Map();
  /**
   * The state after each change at any node: the numbers of different values and of replicas that
   * have one, and the event since which there has been only one value.
   * @type {{seq: number, distinct: number, replicas: number, agreedSince: number | null}[]}
   */
  totals = [];
  /** The number of different values, for the chart. */
  distinctLevels = new Levels();
  /** @type {Map<string, number>} The id of each value, by its canonical text. */
  _valueIds = new Map();
  /** @type {Map<number, number>} For each value that is held now, how many nodes hold it. */
  _holderCounts = new Map();

  /** @param {string} attribute */
  constructor(attribute) {
    this._attribute = attribute;
  }

  /**
   * @param {Trace} trace
   * @param {number} seq
   */
  take(trace, seq) {
    const kind = trace.kind[seq];
    if (kind === "crash") {
      this._setValue(trace, seq, null);
    } else if (kind === "state" && this._attribute in trace.data[seq]) {
      this._setValue(trace, seq, this._idOf(trace.data[seq][this._attribute]));
    }
  }

  /** @param {Value} value */
  _idOf(value) {
    if (value === null) return null;
    return getOrCreate(this._valueIds, canonicalText(value), () => this._valueIds.size);
  }

  /**
   * @param {Trace} trace
   * @param {number} seq
   * @param {number | null} valueId
   */
  _setValue(trace, seq, valueId) {
    const node = trace.node[seq];
    const previousId = this.changesByNode.get(node)?.at(-1).valueId ?? null;
    if (valueId === previousId) return;
    appendTo(this.changesByNode, node, { seq, valueId });

    const previousTotals = this.totals.at(-1);
    let replicaCount = previousTotals?.replicas ?? 0;
    if (previousId !== null) {
      replicaCount -= 1;
      addTo(this._holderCounts, previousId, -1);
      if (this._holderCounts.get(previousId) === 0) this._holderCounts.delete(previousId);
    }
    if (valueId !== null) {
      replicaCount += 1;
      addTo(this._holderCounts, valueId);
    }

    const distinctCount = this._holderCounts.size;
    const agreedSince = distinctCount === 1 ? previousTotals?.agreedSince ?? seq : null;
    this.totals.push({ seq, distinct: distinctCount, replicas: replicaCount, agreedSince });
    this.distinctLevels.set(trace.time[seq], distinctCount);
  }
}

/**
 * Serialize a value with sorted keys, so that equal values give equal texts.
 * @param {Value} value
 * @returns {string}
 */
function canonicalText(value) {
  if (value === null || typeof value !== "object") return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(canonicalText).join()}]`;
  const keys = Object.keys(value).sort();
  const fields = keys.map((key) => `${JSON.stringify(key)}:${canonicalText(value[key])}`);
  return `{${fields.join()}}`;
}

/**
 * Guess which attribute holds the replicated value: one with a usual name for that, or else the one
 * that changes most often.
 * @param {Trace} trace
 * @param {string[]} names
 */
function defaultAttribute(trace, names) {
  const { changeCounts } = gather(trace, AttributeUsage);
  return attributeWithMeaning(trace, names, "replica") ??
    names.reduce((best, name) => changeCounts.get(name) > changeCounts.get(best) ? name : best);
}

/** @param {Snapshot} snapshot */
function describeSnapshot({ attribute, groups, withoutValue }) {
  const replicaCount = groups.flatMap(({ nodes }) => nodes).length;
  let text;
  if (replicaCount === 0) text = `No replica has \`${attribute}\` now`;
  else if (replicaCount === 1) text = `One replica has ${attribute}`;
  else if (groups.length === 1) text = `All ${replicaCount} replicas agree on ${attribute}`;
  else text = `${groups.length} different values of ${attribute} at ${replicaCount} replicas`;

  if (!withoutValue.length) return text;
  return `${text} · without one: ${withoutValue.map(({ id }) => id).join(", ")}`;
}

/** @param {SceneNode} node */
function whyNoValue({ id, up, boot }) {
  if (up) return `${id} has none`;
  return boot ? `${id} crashed` : `${id} not started`;
}

/**
 * Return a group's badge, which has its own shape, colour and letter.
 * @param {number} rank
 */
function groupBadge(rank) {
  return svg(
    "svg",
    {
      class: `lk-badge-sign lk-hue-${rank % HUE_COUNT}`,
      viewBox: "-13 -13 26 26",
      width: 28,
      height: 28,
      "aria-hidden": "true",
    },
    svg("path", { d: outline(SHAPES[rank % SHAPES.length], 9.5) }),
    svg("text", { y: 3.8 }, GROUP_LETTERS[rank]),
  );
}

/**
 * Return a path along the bottom of a strip, wherever several replicas all agree.
 * @param {Trace} trace
 * @param {Strip} strip
 * @param {ReplicaHistory} history
 */
function agreementPath({ time, now }, strip, { totals }) {
  let path = "";
  totals.forEach(({ seq, distinct, replicas }, i) => {
    if (distinct !== 1 || replicas < 2) return;
    const left = strip.x(time[seq]);
    const right = strip.x(i + 1 < totals.length ? time[totals[i + 1].seq] : now);
    if (right - left > MIN_AGREEMENT_WIDTH) {
      path += `M${left.toFixed(1)} ${strip.height - 2}H${right.toFixed(1)}`;
    }
  });
  return path;
}

class ConvergencePanel {
  _summary = html("p", { class: "lk-summary" });
  _cards = html("div", { class: "lk-groups" });
  _cardsKey = "";
  /** @type {number | null} The event to which the button "since ..." leads. */
  _agreedSince = null;

  /**
   * @param {Trace} trace
   * @param {Handlers} handlers
   */
  constructor(trace, { goTo, seek, refresh, select }) {
    this._trace = trace;
    this._select = select;
    this._attributeChoice = new Choice("Attribute", refresh);
    this._sinceButton = html("button", {
      type: "button",
      class: "lk-button lk-tiny",
      onclick: () => goTo(this._agreedSince),
    });
    this._chart = new StripTable({ label: "Different values over time", onseek: seek });
    this._chart.setRows(["distinct"], STRIP_HEIGHT);
    this.element = html(
      "div",
      { class: "lk-charts" },
      choiceRow(this._attributeChoice),
      html("div", { class: "lk-row" }, this._summary, this._sinceButton),
      this._cards,
      this._chart.element,
      html("p", { class: "lk-note" }, LEGEND),
    );
  }

  /** @param {number} width */
  resize(width) {
    this._chart.resize(width);
  }

  /** @param {Scene} scene */
  draw(scene) {
    const snapshot = this._snapshot(scene);
    setText(this._summary, describeSnapshot(snapshot));
    this._agreedSince = snapshot.agreedSince;
    this._sinceButton.hidden = snapshot.agreedSince === null;
    if (snapshot.agreedSince !== null) {
      setText(this._sinceButton, this._since(snapshot.agreedSince));
    }
    this._drawCards(snapshot);
    this._drawChart(snapshot, scene.time);
  }

  /** @param {Scene} scene */
  text(scene) {
    const snapshot = this._snapshot(scene);
    let summary = describeSnapshot(snapshot);
    if (snapshot.agreedSince !== null) summary += `, ${this._since(snapshot.agreedSince)}`;
    const groups = snapshot.groups.slice(0, GROUPS_IN_TEXT).map(({ nodes, value }, rank) =>
      `${GROUP_LETTERS[rank]}: ${nodes.join(", ")} hold ${clip(repr(value), 60)}`
    );
    return `${summary}. ${groups.join("; ")}`;
  }

  /** @param {number} seq */
  _since(seq) {
    return `since ${formatSeconds(this._trace.time[seq])}`;
  }

  /**
   * @param {Scene} scene
   * @returns {Snapshot}
   */
  _snapshot({ nodes, count }) {
    const names = gather(this._trace, AttributeUsage).shared();
    const options = names.map((name) => ({ value: name, text: name }));
    const attribute = this._attributeChoice.offer(options, defaultAttribute(this._trace, names));
    const history = gatherWith(this._trace, ReplicaHistory, attribute);

    /** @type {Map<number, Group>} */
    const groupsByValue = new Map();
    const nodesWithoutValue = [];
    for (const node of nodes) {
      const changes = history.changesByNode.get(node.id) ?? [];
      const valueId = latestChange(changes, count)?.valueId ?? null;
      if (valueId === null) {
        nodesWithoutValue.push(node);
        continue;
      }
      const value = node.attributes[attribute];
      if (!groupsByValue.has(valueId)) groupsByValue.set(valueId, { valueId, value, nodes: [] });
      groupsByValue.get(valueId).nodes.push(node.id);
    }
    const groups = [...groupsByValue.values()].sort((a, b) => b.nodes.length - a.nodes.length);
    const agreedSince = latestChange(history.totals, count)?.agreedSince ?? null;
    return { attribute, history, groups, withoutValue: nodesWithoutValue, agreedSince };
  }

  /**
   * Draw a card for each common value, one for the rare values, and one for the nodes without any.
   * @param {Snapshot} snapshot
   */
  _drawCards({ attribute, groups, withoutValue }) {
    const key = JSON.stringify([
      attribute,
      groups.map(({ valueId, nodes }) => [valueId, nodes]),
      withoutValue.map(({ id, up }) => [id, up]),
    ]);
    if (key === this._cardsKey) return;
    this._cardsKey = key;

    const cards = groups.slice(0, MAX_GROUP_CARDS).map((group, rank) =>
      this._groupCard(group, rank)
    );
    const rareGroups = groups.slice(MAX_GROUP_CARDS);
    if (rareGroups.length) {
      const heading = `${plural(rareGroups.length, "more value")}, each at few: `;
      const content = html("div", {}, heading, rareGroups.map((group) => this._nodeChips(group)));
      cards.push(html("div", { class: "lk-group", "data-group": "more" }, content));
    }
    if (withoutValue.length) {
      cards.push(html(
        "div",
        { class: "lk-group lk-group-none", "data-group": "none" },
        html("b", { class: "lk-line-sign" }, "✕"),
        html("div", {}, withoutValue.map(whyNoValue).join(", ")),
      ));
    }
    setChildren(this._cards, cards);
  }

  /**
   * @param {Group} group
   * @param {number} rank
   */
  _groupCard(group, rank) {
    const text = repr(group.value);
    const value = html("code", { title: clip(text, 600) }, clip(text, 90));
    const holders = html("div", { class: "lk-group-ids" }, this._nodeChips(group));
    return html(
      "div",
      { class: "lk-group", "data-group": GROUP_LETTERS[rank] },
      groupBadge(rank),
      html("div", {}, value, holders),
    );
  }

  /** @param {Group} group */
  _nodeChips({ nodes }) {
    return nodes.map((id) =>
      html("button", {
        type: "button",
        class: "lk-chip-node lk-knowing",
        "data-node": id,
        onclick: () => this._select({ type: "node", id }),
      }, id)
    );
  }

  /**
   * @param {Snapshot} snapshot
   * @param {number} time
   */
  _drawChart(snapshot, time) {
    const trace = this._trace;
    const { attribute, history, groups } = snapshot;
    const levels = history.distinctLevels;
    const row = this._chart.rows.get("distinct");
    setRowName(row, "values", `different; at most ${levels.peak}`);
    setText(row.value, groups.length === 1 ? "1: all agree" : String(groups.length));

    const { strip } = row;
    const shapes = () => {
      const peaks = levels.peaks(trace.now);
      // Agreement must not fill the strip, even if there has never been a second value.
      const area = strip.areaPath(peaks, levels.binSeconds, Math.max(2, levels.peak));
      return [
        { kind: "lk-area lk-area-load", d: area },
        { kind: "lk-agree", d: agreementPath(trace, strip, history) },
      ];
    };
    strip.draw(trace, time, { shapes, key: attribute, label: describeSnapshot(snapshot) });
    this._chart.drawAxis(trace);
  }
}
