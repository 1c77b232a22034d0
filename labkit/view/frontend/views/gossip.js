/* The spread of a rumour: the share of the nodes that know it over time, and the nodes that it
   reached in each round. */
import { Choice, choiceRow } from "../choice.js";
import { html, setChildren, setText } from "../dom.js";
import { gather } from "../gather.js";
import { appendTo, gatherWith } from "../indexes.js";
import { AttributeUsage, attributeWithMeaning, knows, MESSAGE_PREFIX, Spread } from "../spread.js";
import { Strip, StripAxis } from "../strip.js";
import { clip, formatSeconds, plural } from "../words.js";

/** @import { Knowledge, Rumour } from "../spread.js" */
/** @import { Shape } from "../strip.js" */
/** @import { Trace } from "../trace.js" */
/** @import { Handlers, Scene, View } from "../types.d.ts" */

/** The reader can choose among this many of the latest rumours. */
const MAX_OFFERED_RUMOURS = 60;
/** A curve with more changes than this has no dots on them. */
const MAX_DOTS = 80;
/** The description for screen readers mentions at most this many nodes. */
const NODES_IN_TEXT = 12;
const CURVE_HEIGHT = 84;
/** The part of the view's width, in pixels, that the curve cannot use. */
const CURVE_MARGIN = 30;
/** A circle with a radius of 2.6 pixels around the current point of a path. */
const DOT_PATH = "m-2.6 0a2.6 2.6 0 1 0 5.2 0a2.6 2.6 0 1 0 -5.2 0";
const MILESTONES = [{ share: 0.5, name: "half" }, { share: 1, name: "all" }];
const LEGEND = "Round: hops from the origin · filled: knows · dashed: does not know yet · " +
  "struck out: knew and forgot · ✕ crashed";

/**
 * A node as it is shown in the list of rounds.
 * @typedef {object} Chip
 * @property {string} id
 * @property {"knowing" | "forgot" | "unknowing"} status Also a part of its CSS class.
 * @property {boolean} isCrashed
 */

/** @type {View} */
export const gossipView = {
  name: "gossip",
  title: "Spread of a rumour",
  whyEmpty(trace) {
    if (topicOptions(trace).length) return null;
    return "Nothing is spreading yet: a public attribute that several nodes have, a set such as " +
      "`rumours` or a number such as `version`; or a message. Run the cluster for longer, " +
      'or name your attribute: `drawn = {"rumour": "facts"}`.';
  },
  create: (trace, handlers) => new GossipPanel(trace, handlers),
};

/**
 * Return the topics to choose from: attributes that several nodes have, and types of messages.
 * @param {Trace} trace
 */
function topicOptions(trace) {
  const attributes = gather(trace, AttributeUsage).shared();
  const messageTypes = [...trace.types.keys()];
  return [
    ...attributes.map((name) => ({ value: name, text: name })),
    ...messageTypes.map((name) => ({ value: MESSAGE_PREFIX + name, text: `message ${name}` })),
  ];
}

/**
 * Guess the topic: an attribute with a usual name for rumours, or else one that holds a list, or
 * else the first type of message, or else the first attribute.
 * @param {Trace} trace
 */
function defaultTopic(trace) {
  const usage = gather(trace, AttributeUsage);
  const attributes = usage.shared();
  const attribute = attributeWithMeaning(trace, attributes, "rumour") ??
    attributes.find((name) => usage.lists.has(name));
  if (attribute !== undefined) return attribute;
  const [messageType] = trace.types.keys();
  return messageType === undefined ? attributes[0] : MESSAGE_PREFIX + messageType;
}

/**
 * Return each event at which a node learnt or forgot a rumour, with how many knew it afterwards.
 * @param {Rumour} rumour
 */
function knowerCounts({ byNode }) {
  const changes = [...byNode.values()].flatMap(({ seqs }) =>
    seqs.map((seq, i) => ({ seq, isLearning: i % 2 === 0 }))
  );
  changes.sort((a, b) => a.seq - b.seq);

  const counts = [];
  let knowerCount = 0;
  for (const { seq, isLearning } of changes) {
    knowerCount += isLearning ? 1 : -1;
    counts.push({ seq, knowers: knowerCount });
  }
  return counts;
}

class GossipPanel {
  /** The chosen attribute or type of message. */
  _topic = "";
  /** @type {Rumour | null} The chosen rumour of that topic. */
  _rumour = null;
  _summary = html("p", { class: "lk-summary" });
  _axis = new StripAxis();
  _rounds = html("div", { class: "lk-rounds" });
  _roundsKey = "";

  /**
   * @param {Trace} trace
   * @param {Handlers} handlers
   */
  constructor(trace, handlers) {
    this._trace = trace;
    this._handlers = handlers;
    this._topicChoice = new Choice("What", handlers.refresh);
    this._rumourChoice = new Choice("Rumour", handlers.refresh);
    this._curve = new Strip({ height: CURVE_HEIGHT, onseek: handlers.seek });
    const chart = html(
      "div",
      { class: "lk-curve-holder" },
      html("span", { class: "lk-curve-top" }, "all know"),
      this._curve.element,
      this._axis.element,
    );
    this.element = html(
      "div",
      { class: "lk-charts" },
      choiceRow(this._topicChoice, this._rumourChoice),
      this._summary,
      chart,
      this._rounds,
      html("p", { class: "lk-note" }, LEGEND),
    );
  }

  /** @param {number} width */
  resize(width) {
    this._curve.resize(width - CURVE_MARGIN);
  }

  /** @param {Scene} scene */
  draw(scene) {
    this._updateChoices();
    const summary = this._summarize(scene.count);
    setText(this._summary, summary);
    this._curve.draw(this._trace, scene.time, {
      shapes: () => this._curveShapes(),
      key: `${this._topic} ${this._rumour?.key}`,
      label: `Share of nodes that know: ${summary}`,
    });
    this._axis.draw(this._trace, this._curve.width);
    this._drawRounds(scene);
  }

  /** @param {Scene} scene */
  text({ count }) {
    this._updateChoices();
    const knowers = this._knowers(count).slice(0, NODES_IN_TEXT);
    const clauses = knowers.map((id) => this._describeLearning(id));
    return `${this._summarize(count)}. ${clauses.join("; ")}`;
  }

  /** Offer the current topics and rumours. The default rumour is the one that spreads farthest. */
  _updateChoices() {
    const trace = this._trace;
    this._topic = this._topicChoice.offer(topicOptions(trace), defaultTopic(trace));
    const { rumours } = gatherWith(trace, Spread, this._topic);
    const offeredRumours = [...rumours.values()].slice(-MAX_OFFERED_RUMOURS);
    this._rumourChoice.element.hidden = offeredRumours.length < 2;
    this._rumour = null;
    if (!offeredRumours.length) return;

    const options = offeredRumours.map(({ key, text }) => ({ value: key, text: clip(text, 34) }));
    const mostSpreadRumour = offeredRumours.reduce((best, next) =>
      next.byNode.size > best.byNode.size ? next : best
    );
    this._rumour = rumours.get(this._rumourChoice.offer(options, mostSpreadRumour.key));
  }

  /**
   * Return the nodes that know the rumour after `count` events.
   * @param {number} count
   */
  _knowers(count) {
    return this._trace.nodes.filter((id) => knows(this._rumour?.byNode.get(id), count));
  }

  /**
   * Return the nodes that have learnt the rumour within `count` events, even if they forgot it.
   * @param {number} count
   * @returns {Map<string, Knowledge>} In the order of learning.
   */
  _reached(count) {
    const entries = [...(this._rumour?.byNode ?? [])];
    return new Map(entries.filter(([, { seqs }]) => seqs[0] < count));
  }

  /** @param {number} seq */
  _formatTime(seq) {
    return formatSeconds(this._trace.time[seq]);
  }

  /** @param {string} id */
  _describeLearning(id) {
    const { seqs, source } = this._rumour.byNode.get(id);
    const learningText = `${id} learnt it at ${this._formatTime(seqs[0])}`;
    return source === null ? `${learningText}, by itself` : `${learningText} from ${source}`;
  }

  /** @param {number} count */
  _summarize(count) {
    if (!this._rumour) return "No node has a rumour to spread yet.";
    const nodeCount = this._trace.nodes.length;
    const knowerCount = this._knowers(count).length;
    const percent = Math.round((100 * knowerCount) / nodeCount);
    const rumour = clip(this._rumour.text, 40);
    const parts = [`${knowerCount} of ${plural(nodeCount, "node")} know ${rumour} (${percent} %)`];

    const [origin] = this._reached(count);
    if (origin) {
      const [id, { seqs }] = origin;
      parts.push(`began at ${id}, ${this._formatTime(seqs[0])}`);
    } else {
      parts.push("no node knows it yet");
    }

    const pastCounts = knowerCounts(this._rumour).filter(({ seq }) => seq < count);
    for (const { share, name } of MILESTONES) {
      const milestone = pastCounts.find((change) => change.knowers >= share * nodeCount);
      if (milestone) parts.push(`${name} at ${this._formatTime(milestone.seq)}`);
    }
    return parts.join(" · ");
  }

  /** @returns {Shape[]} */
  _curveShapes() {
    if (!this._rumour) return [];
    const curve = this._curve;
    const nodeCount = this._trace.nodes.length;
    const y = (/** @type {number} */ knowerCount) => curve.y(knowerCount, nodeCount).toFixed(1);
    const points = knowerCounts(this._rumour).map(({ seq, knowers }) => ({
      x: curve.x(this._trace.time[seq]).toFixed(1),
      y: y(knowers),
    }));
    const steps = points.map((point) => `H${point.x}V${point.y}`).join("");
    const line = `M0 ${y(0)}${steps}H${curve.width}`;

    const shapes = [
      { kind: "lk-half-line", d: `M0 ${y(nodeCount / 2)}H${curve.width}` },
      { kind: "lk-area lk-area-spread", d: `${line}V${curve.height}H0Z` },
      { kind: "lk-curve lk-curve-spread", d: line },
    ];
    if (points.length <= MAX_DOTS) {
      const dots = points.map((point) => `M${point.x} ${point.y}${DOT_PATH}`).join("");
      shapes.push({ kind: "lk-points", d: dots });
    }
    return shapes;
  }

  /** @param {Scene} scene */
  _drawRounds(scene) {
    const rows = this._roundRows(scene);
    const key = JSON.stringify([this._topic, this._rumour?.key, rows]);
    if (key === this._roundsKey) return;
    this._roundsKey = key;

    const elements = rows.map(({ name, chips }) =>
      html(
        "div",
        { class: "lk-round", "data-round": name },
        html("b", {}, name),
        html("span", {}, plural(chips.length, "node")),
        html("div", {}, chips.map((chip) => this._chipButton(chip))),
      )
    );
    setChildren(this._rounds, elements);
  }

  /**
   * Group the nodes by the round in which they learnt the rumour. The unreached nodes come last.
   * @param {Scene} scene
   * @returns {{name: string, chips: Chip[]}[]}
   */
  _roundRows({ nodes, count }) {
    const crashedIds = new Set(nodes.filter(({ up, boot }) => !up && boot).map(({ id }) => id));
    const knowledgeByNode = this._reached(count);

    /** @type {Map<number, Chip[]>} */
    const chipsByRound = new Map();
    for (const [id, knowledge] of knowledgeByNode) {
      const status = knows(knowledge, count) ? "knowing" : "forgot";
      appendTo(chipsByRound, knowledge.round, { id, status, isCrashed: crashedIds.has(id) });
    }
    const rounds = [...chipsByRound.keys()].sort((a, b) => a - b);
    const rows = rounds.map((round) => ({
      name: `round ${round}`,
      chips: chipsByRound.get(round),
    }));

    /** @type {Chip[]} */
    const unreachedChips = nodes
      .filter(({ id }) => !knowledgeByNode.has(id))
      .map(({ id }) => ({ id, status: "unknowing", isCrashed: crashedIds.has(id) }));
    if (unreachedChips.length) rows.push({ name: "not yet", chips: unreachedChips });
    return rows;
  }

  /** @param {Chip} chip */
  _chipButton({ id, status, isCrashed }) {
    const attributes = { type: "button", class: `lk-chip-node lk-${status}`, "data-node": id };
    const name = isCrashed ? `✕ ${id}` : id;
    if (status === "unknowing") {
      const onclick = () => this._handlers.select({ type: "node", id });
      return html("button", { ...attributes, title: `${id} does not know it`, onclick }, name);
    }

    const { seqs: [learntAt], source } = this._rumour.byNode.get(id);
    let title = this._describeLearning(id);
    if (status === "forgot") title += "; it has since forgotten it";
    let detail = this._formatTime(learntAt);
    if (source !== null) detail += ` ← ${source}`;
    const onclick = () => this._handlers.goTo(learntAt);
    return html("button", { ...attributes, title, onclick }, name, html("small", {}, detail));
  }
}
