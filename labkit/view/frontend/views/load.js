/* The load of each server: how many requests it serves and how many wait, now and over the run. It
   also shows when a server is slow, paused or down. */
import { Levels } from "../data/bins.js";
import { html, setChildren, setText } from "../base/dom.js";
import { joinPresent } from "../base/format.js";
import { attributeName } from "../data/gather.js";
import { requestOf } from "../base/glyphs.js";
import { addTo, gatherWith, getOrCreate, latestChange } from "../data/indexes.js";
import { PAUSED_AFTER, WAITS_ON_LINK } from "../base/kinds.js";
import { setRowName, StripTable } from "../charts/strip.js";
import { plural } from "../base/words.js";

/** @import { Shape, Strip } from "../charts/strip.js" */
/** @import { Trace } from "../data/trace.js" */
/** @import { Handlers, Scene, SceneNode, Value, Values, View } from "../types.d.ts" */

/** If any server's load ever exceeds this, loads are drawn as bars instead of a box per request. */
const MAX_BOXES = 10;
/** With more servers than this, the rows are compact. */
const MAX_TALL_ROWS = 12;
const TALL_STRIP_HEIGHT = 28;
const LOW_STRIP_HEIGHT = 17;

/** @typedef {{waiting: number, active: number}} Load */
/** @typedef {"" | "slow" | "paused" | "crashed"} Condition */

/** @type {View} */
export const loadView = {
  name: "load",
  title: "Load of every server",
  whyEmpty(trace) {
    const servers = [...gatherServers(trace).byId.values()];
    if (servers.some(({ loads }) => loads.length)) return null;
    return "No server has any work yet: a public attribute `queue` (or `waiting`), a list or a " +
      "number, and `active` for what is being served; or requests that are answered, as `Get` is " +
      "by `GetReply`. Run the cluster for longer, or name your attribute: " +
      '`drawn = {"waiting": "my_list"}`.';
  },
  create: (trace, handlers) => new LoadPanel(trace, handlers),
};

/**
 * One node's load over time. It comes from the node's attributes if it has suitable ones, and is
 * otherwise the number of requests that it has not answered.
 */
class Server {
  /** @type {({seq: number} & Load)[]} */
  loads = [];
  /** @type {{seq: number, condition: Condition}[]} */
  conditions = [];
  /** The sum of the waiting and the active requests, for the chart. */
  totalLevels = new Levels();
  /** Whether it has ever had attributes for its load. */
  declaresLoad = false;

  /** @type {Partial<Load>} The load according to its attributes. */
  declared = {};
  /** @type {Set<number>} The sends of the messages that have reached it but are not delivered. */
  undelivered = new Set();
  /** @type {Map<string, number>} The numbers of unanswered requests, by `requestKey`. */
  unanswered = new Map();
  isSlow = false;
  isPaused = false;

  get hasLoad() {
    return this.declaresLoad || this.loads.length > 0;
  }

  /** @returns {Condition} Its condition while it is running. */
  get condition() {
    if (this.isPaused) return "paused";
    return this.isSlow ? "slow" : "";
  }

  /**
   * Record the current load, if it has changed.
   * @param {number} seq
   * @param {number} time
   */
  recordLoad(seq, time) {
    const waitingCount = (this.declared.waiting ?? 0) + this.undelivered.size;
    let activeCount = this.declared.active ?? 0;
    if (!("waiting" in this.declared || "active" in this.declared)) {
      for (const count of this.unanswered.values()) activeCount += count;
    }
    const previousLoad = this.loads.at(-1) ?? { waiting: 0, active: 0 };
    if (waitingCount === previousLoad.waiting && activeCount === previousLoad.active) return;
    this.loads.push({ seq, waiting: waitingCount, active: activeCount });
    this.totalLevels.set(time, waitingCount + activeCount);
  }

  /**
   * @param {number} count How many events have happened.
   * @returns {Load}
   */
  loadAt(count) {
    return latestChange(this.loads, count) ?? { waiting: 0, active: 0 };
  }

  /** @param {number} count How many events have happened. */
  conditionAt(count) {
    return latestChange(this.conditions, count)?.condition ?? "";
  }
}

/** The load of all nodes. */
class Servers {
  /** @type {Map<string, Server>} */
  byId = new Map();
  /** @type {Map<string, string>} For each type of reply, the type of request that it answers. */
  _requestTypeOf = new Map();

  /** @param {string[]} messageTypes */
  constructor(messageTypes) {
    for (const type of messageTypes) {
      const requestType = requestOf(type, messageTypes);
      if (requestType) this._requestTypeOf.set(type, requestType);
    }
    this._requestTypes = new Set(this._requestTypeOf.values());
  }

  /**
   * @param {Trace} trace
   * @param {number} seq
   */
  take(trace, seq) {
    const id = trace.node[seq];
    if (!isNode(trace, id)) return;
    const server = getOrCreate(this.byId, id, () => new Server());
    const kind = trace.kind[seq];
    const data = trace.data[seq];
    switch (kind) {
      case "state":
        readDeclaredLoad(trace, id, data, server);
        break;
      case "wait":
        if (!WAITS_ON_LINK.has(data)) server.undelivered.add(trace.match[seq]);
        break;
      case "deliver":
      case "drop":
        server.undelivered.delete(trace.match[seq]);
        if (kind === "deliver") this._countRequest(trace, seq, server);
        break;
      case "send":
        this._countReply(trace, seq, server);
        break;
      case "start":
      case "crash":
        server.declared = {};
        server.unanswered.clear();
        if (kind === "crash") server.isPaused = false;
        server.conditions.push({ seq, condition: kind === "crash" ? "crashed" : server.condition });
        break;
      case "slow":
        server.isSlow = Boolean(data.seconds);
        server.conditions.push({ seq, condition: server.condition });
        break;
      default:
        if (!(kind in PAUSED_AFTER)) break;
        server.isPaused = PAUSED_AFTER[kind];
        server.conditions.push({ seq, condition: server.condition });
        break;
    }
    server.recordLoad(seq, trace.time[seq]);
  }

  /**
   * @param {Trace} trace
   * @param {number} seq A delivery.
   * @param {Server} server
   */
  _countRequest(trace, seq, { unanswered }) {
    const type = trace.name(seq);
    const sender = trace.peer[seq];
    const isRequest = !isNode(trace, sender) || this._requestTypes.has(type);
    if (isRequest) addTo(unanswered, requestKey(trace, sender, type));
  }

  /**
   * @param {Trace} trace
   * @param {number} seq A send.
   * @param {Server} server
   */
  _countReply(trace, seq, { unanswered }) {
    const key = requestKey(trace, trace.peer[seq], this._requestTypeOf.get(trace.name(seq)));
    if (unanswered.get(key) > 1) addTo(unanswered, key, -1);
    else unanswered.delete(key);
  }
}

/**
 * Return the load of all nodes. A new type of message may turn an earlier type into a request, so
 * the trace is then read again.
 * @param {Trace} trace
 */
function gatherServers(trace) {
  return gatherWith(trace, Servers, [...trace.types.keys()]);
}

/**
 * Return whether an id is that of a node, as opposed to a client.
 * @param {Trace} trace
 * @param {string} id
 */
function isNode(trace, id) {
  return trace.roleSpans.has(id);
}

/**
 * Return the key by which a reply is matched with a request. A client sends only requests and
 * receives only replies, so for a client the type does not matter.
 * @param {Trace} trace
 * @param {string} requester
 * @param {string | undefined} requestType
 */
function requestKey(trace, requester, requestType) {
  return isNode(trace, requester) ? `${requester} ${requestType}` : requester;
}

/**
 * @param {Trace} trace
 * @param {string} id
 * @param {Values} changedAttributes The attributes that have changed.
 * @param {Server} server
 */
function readDeclaredLoad(trace, id, changedAttributes, server) {
  for (const meaning of /** @type {const} */ (["waiting", "active"])) {
    const name = attributeName(trace, id, changedAttributes, meaning);
    if (name === null) continue;
    server.declared[meaning] = requestCount(changedAttributes[name]);
    server.declaresLoad = true;
  }
}

/**
 * Return how many requests a value stands for. It may be a count, a collection or one request.
 * @param {Value} value
 */
function requestCount(value) {
  if (value == null || value === false) return 0;
  if (typeof value === "number") return Math.max(0, value);
  if (Array.isArray(value)) return value.length;
  if (typeof value === "object" && !value.$) return Object.keys(value).length;
  return 1;
}

/** @param {Load} load */
function describeLoad({ waiting, active }) {
  const parts = [active > 0 && `${active} served`, waiting > 0 && `${waiting} waiting`];
  return joinPresent(", ", parts) || "idle";
}

/**
 * Draw a load as boxes or bars: filled for the active requests, striped for the waiting ones.
 * @param {HTMLElement} element
 * @param {Load} load
 * @param {number} maxLoad
 */
function drawBoxes(element, { waiting, active }, maxLoad) {
  const key = `${waiting} ${active} ${maxLoad}`;
  if (element.dataset.drawn === key) return;
  element.dataset.drawn = key;
  element.hidden = !waiting && !active;
  setChildren(
    element,
    createBoxes("lk-box-active", active, maxLoad),
    createBoxes("lk-box-waiting", waiting, maxLoad),
  );
}

/**
 * @param {string} kind A CSS class.
 * @param {number} count
 * @param {number} maxLoad
 */
function createBoxes(kind, count, maxLoad) {
  if (count === 0) return [];
  if (maxLoad <= MAX_BOXES) {
    return Array.from({ length: Math.ceil(count) }, () => html("i", { class: `lk-box ${kind}` }));
  }
  const percent = ((count / maxLoad) * 100).toFixed(1);
  return [html("i", { class: `lk-box lk-box-bar ${kind}`, style: `width:${percent}%` })];
}

/**
 * Return a dashed line for the periods in which a server is slow or paused, and a row of crosses
 * for those in which it is down.
 * @param {Trace} trace
 * @param {Strip} strip
 * @param {Server} server
 * @returns {Shape[]}
 */
function conditionShapes({ time, now }, strip, { conditions }) {
  let line = "";
  let crosses = "";
  conditions.forEach(({ seq, condition }, i) => {
    const left = strip.x(time[seq]);
    const right = strip.x(i + 1 < conditions.length ? time[conditions[i + 1].seq] : now);
    if (condition === "crashed") {
      // Even the shortest outage gets one cross.
      for (let x = left + 3; x < Math.max(right, left + 4); x += 8) {
        crosses += `M${(x - 2.5).toFixed(1)} ${strip.height - 8}l5 5m-5 0l5 -5`;
      }
    } else if (condition) {
      line += `M${left.toFixed(1)} 2H${right.toFixed(1)}`;
    }
  });
  return [{ kind: "lk-span-trouble", d: line }, { kind: "lk-span-down", d: crosses }];
}

class LoadPanel {
  _legend = html("p", { class: "lk-note" });

  /**
   * @param {Trace} trace
   * @param {Handlers} handlers
   */
  constructor(trace, { seek, select }) {
    this._trace = trace;
    this._table = new StripTable({
      label: "Load of every server over time",
      onseek: seek,
      onname: (id) => select({ type: "node", id }),
    });
    this.element = html("div", { class: "lk-charts" }, this._table.element, this._legend);
  }

  /** @param {number} width */
  resize(width) {
    this._table.resize(width);
  }

  /** @param {Scene} scene */
  draw(scene) {
    const { byId } = gatherServers(this._trace);
    const servers = [...byId.values()];
    const maxLoad = Math.max(1, ...servers.map(({ totalLevels }) => totalLevels.peak));

    const nodes = scene.nodes.filter(({ id }) => byId.get(id)?.hasLoad);
    const isDense = nodes.length > MAX_TALL_ROWS;
    this.element.classList.toggle("lk-charts-dense", isDense);
    this._table.setRows(nodes.map(({ id }) => id), isDense ? LOW_STRIP_HEIGHT : TALL_STRIP_HEIGHT);
    for (const node of nodes) this._drawRow(scene, node, byId.get(node.id), maxLoad);
    this._table.drawAxis(this._trace);

    let legend = "Filled: being served · striped: waiting. The chart shows their sum, " +
      `with a maximum of ${maxLoad} · dashed line: slow or paused · ×××: crashed`;
    if (!servers.some(({ declaresLoad }) => declaresLoad)) {
      legend += " · inferred from messages: requests that a server has not answered yet";
    }
    setText(this._legend, legend);
  }

  /** @param {Scene} scene */
  text({ count }) {
    const { byId } = gatherServers(this._trace);
    const ids = this._trace.nodes.filter((id) => byId.get(id)?.hasLoad);
    const clauses = ids.map((id) => {
      const server = byId.get(id);
      const condition = server.conditionAt(count);
      const load = condition !== "crashed" && describeLoad(server.loadAt(count));
      return `${id} ${joinPresent(", ", [load, condition])}`;
    });
    return `${plural(ids.length, "server")}: ${clauses.join("; ")}`;
  }

  /**
   * @param {Scene} scene
   * @param {SceneNode} node
   * @param {Server} server
   * @param {number} maxLoad The load at the top of every strip.
   */
  _drawRow(scene, { id, up, boot }, server, maxLoad) {
    const trace = this._trace;
    const row = this._table.rows.get(id);
    const whyDown = boot ? "✕ crashed" : "not started";
    const trouble = up ? server.conditionAt(scene.count) : whyDown;
    setRowName(row, id, trouble);
    row.name.classList.toggle("lk-in-trouble", trouble !== "");

    if (!row.value.firstChild) {
      row.value.append(html("span", { class: "lk-boxes", "aria-hidden": "true" }), html("span"));
    }
    const [boxHolder, label] = row.value.children;
    const load = server.loadAt(scene.count);
    drawBoxes(/** @type {HTMLElement} */ (boxHolder), load, maxLoad);
    setText(label, up ? describeLoad(load) : "");

    const { strip } = row;
    const shapes = () => {
      const peaks = server.totalLevels.peaks(trace.now);
      const area = strip.areaPath(peaks, server.totalLevels.binSeconds, maxLoad);
      return [{ kind: "lk-area lk-area-load", d: area }, ...conditionShapes(trace, strip, server)];
    };
    strip.draw(trace, scene.time, {
      shapes,
      key: String(maxLoad),
      label: `${id}: ${describeLoad(load)}`,
    });
  }
}
