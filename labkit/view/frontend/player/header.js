/* The frame's top line with the title, and what "Inspect" says about the run as a whole. */
import { html, setChildren, setText, svg } from "../base/dom.js";
import { CROWN_PATH } from "../base/glyphs.js";
import { formatGroups, formatSeconds, plural } from "../base/words.js";
import { hasUnknownRole } from "../data/roles.js";

/** @import { Trace } from "../data/trace.js" */
/** @import { Scene } from "../types.d.ts" */

// A pill names at most this many nodes.
const MAX_CANDIDATES_NAMED = 3;
const MAX_NODES_NAMED = 4;

/**
 * A short statement about the cluster, such as "n1 leads term 3".
 * @typedef {object} Pill
 * @property {string} text
 * @property {"leader" | "candidate" | "fault" | "alarm" | ""} kind Selects its colour.
 */

export class Header {
  /** @param {Trace} trace */
  constructor(trace) {
    this.trace = trace;
    this.facts = html("span", { class: "lk-facts" });
    this.pills = html("span", { class: "lk-pills" });
    this.clock = html("span", { class: "lk-clock" });
    this.title = html("b", { class: "lk-title" }, trace.title || "Cluster");
    /** Holds the quiet buttons. */
    this.tools = html("div", { class: "lk-tools" });
    this.element = html("div", { class: "lk-header" }, this.title, this.tools);
    this.summary = html("div", { class: "lk-summary" }, this.facts, this.pills);
    this.pillsKey = "";
  }

  /** @param {number} time */
  drawClock(time) {
    setText(this.clock, formatSeconds(time));
  }

  /** @param {Scene} scene */
  drawSummary(scene) {
    setText(this.facts, describeRun(this.trace));

    const pills = [leadershipPill(scene), ...faultPills(scene)].filter(Boolean);
    const key = JSON.stringify(pills);
    if (key === this.pillsKey) return;
    this.pillsKey = key;
    setChildren(this.pills, pills.map(pillElement));
  }
}

/** @param {Trace} trace */
function describeRun({ nodes, seed, leftOut }) {
  const facts = [plural(nodes.length, "node")];
  if (seed != null) facts.push(`seed ${seed}`);
  if (leftOut) {
    facts.push(`${leftOut.events} events before ${formatSeconds(leftOut.until)} are left out`);
  }
  return facts.join(" · ");
}

/**
 * Say who leads or stands for election. Returns null if the protocol seems to have no leader.
 * @param {Scene} scene
 * @returns {Pill | null}
 */
function leadershipPill({ leaders, nodes }) {
  if (leaders.length === 1) {
    const [{ id, term }] = leaders;
    return { text: term === null ? `${id} leads` : `${id} leads term ${term}`, kind: "leader" };
  }
  if (leaders.length > 1) {
    const ids = leaders.map(({ id }) => id);
    if (belongToDifferentGroups(ids)) return { text: `${ids.join(", ")} lead`, kind: "leader" };
    const rivals = leaders.map(({ id, term }) => (term === null ? id : `${id} in term ${term}`));
    return { text: `${leaders.length} leaders! ${rivals.join(", ")}`, kind: "alarm" };
  }

  const candidates = nodes.filter((node) => node.look === "candidate").map((node) => node.id);
  if (candidates.length > MAX_CANDIDATES_NAMED) {
    return { text: `${candidates.length} candidates`, kind: "candidate" };
  }
  if (candidates.length) {
    const verb = candidates.length === 1 ? "stands" : "stand";
    return { text: `${candidates.join(", ")} ${verb} for election`, kind: "candidate" };
  }
  if (nodes.some(({ up, role, attributes }) => up && hasUnknownRole(role, attributes))) return null;
  if (nodes.some((node) => node.role === "follower")) return { text: "no leader", kind: "" };
  return null;
}

/**
 * Guess from their names whether nodes belong to different replica groups, each of which may have
 * its own leader. "a1" and "b2" do; "n1" and "n2" do not.
 * @param {string[]} ids
 */
function belongToDifferentGroups(ids) {
  const prefixes = new Set(ids.map((id) => id.match(/^(.+?)\d+$/)?.[1]));
  return prefixes.size === ids.length && !prefixes.has(undefined);
}

/** @param {Scene} scene */
function faultPills({ counts, groups, isOneWay, links, nodes }) {
  /** @type {Pill[]} */
  const pills = [];

  const direction = isOneWay ? " one way" : "";
  const outages = [];
  if (counts.crashed) outages.push(`${counts.crashed} crashed`);
  if (counts.cutOff) outages.push(`${counts.cutOff} cut off${direction}`);
  if (outages.length) pills.push({ text: outages.join(" · "), kind: "fault" });
  else if (groups) {
    pills.push({ text: `split${direction}: ${formatGroups(groups)}`, kind: "fault" });
  }

  // Sorting the ends makes the two directions of a link count as one.
  const cutLinks = new Set();
  for (const [link, settings] of links) {
    if (settings.cut) cutLinks.add(link.split(">").sort().join(">"));
  }
  if (cutLinks.size) pills.push({ text: `${plural(cutLinks.size, "link")} cut`, kind: "fault" });

  const pausedIds = nodes.filter((node) => node.paused).map((node) => node.id);
  if (pausedIds.length) {
    const nodesText = pausedIds.length > MAX_NODES_NAMED
      ? plural(pausedIds.length, "node")
      : pausedIds.join(", ");
    pills.push({ text: `${nodesText} paused`, kind: "fault" });
  }

  const failedIds = nodes.filter((node) => node.error).map((node) => node.id);
  if (failedIds.length) {
    const nodesText = failedIds.slice(0, MAX_NODES_NAMED).join(", ");
    pills.push({ text: `${nodesText} raised an error`, kind: "alarm" });
  }
  return pills;
}

/** @param {Pill} pill */
function pillElement({ text, kind }) {
  const kindClass = kind ? `lk-pill-${kind}` : "";
  return html("span", { class: `lk-pill ${kindClass}` }, kind === "leader" && crownIcon(), text);
}

function crownIcon() {
  return svg(
    "svg",
    { viewBox: "-16 -15 32 16", width: 15, height: 9, "aria-hidden": "true" },
    svg("path", { d: CROWN_PATH, fill: "currentColor" }),
  );
}
