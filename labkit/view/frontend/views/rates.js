/* Message rates and latencies: how many messages of each type are sent over time, which are lost or
   duplicated, and how long flights and client operations take. */
import { Bins, percentiles } from "../data/bins.js";
import { classes, html, setAttribute, setChildren, setText, svg } from "../base/dom.js";
import { joinPresent } from "../base/format.js";
import { gather } from "../data/gather.js";
import { outline } from "../base/glyphs.js";
import { addTo, appendTo, countHappened } from "../data/indexes.js";
import { setRowName, StripTable } from "../charts/strip.js";
import { clip, formatSeconds, plural } from "../base/words.js";

/** @import { Shape, Strip, StripRow } from "../charts/strip.js" */
/** @import { Trace } from "../data/trace.js" */
/** @import { Emphasis, Glyph, Handlers, Scene, View } from "../types.d.ts" */

/** Only the most frequent types of messages get a row. */
const MAX_TYPE_ROWS = 8;
/** This many bins show the course of a run, and each still holds enough messages for a rate. */
const MAX_BINS = 80;
const PERCENTILE_RANKS = [50, 95, 99];
const RATE_STRIP_HEIGHT = 22;
const LATENCY_STRIP_HEIGHT = 54;

/** @typedef {"flights" | "operations"} LatencyKind */
/** @type {LatencyKind[]} */
const LATENCY_KINDS = ["flights", "operations"];

/**
 * A row for the messages that were lost, or for those that were duplicated.
 * @typedef {object} MishapRow
 * @property {"lost" | "duplicated"} name Also the name of their list in `Traffic`.
 * @property {string} sign
 * @property {(x: number) => string} symbolPath
 */

/** @type {Map<string, MishapRow>} By the row's key, which cannot be the name of a message type. */
const MISHAP_ROWS = new Map([
  ["× lost", {
    name: "lost",
    sign: "×",
    symbolPath: (x) => `M${x - 3} 8L${x + 3} 14M${x - 3} 14L${x + 3} 8`,
  }],
  ["‖ duplicated", {
    name: "duplicated",
    sign: "‖",
    symbolPath: (x) => `M${x - 1.5} 6V16M${x + 1.5} 6V16`,
  }],
]);

/**
 * @typedef {object} TrafficBin
 * @property {Map<string, number>} sent The number of messages of each type.
 * @property {number[]} flights The latencies of the messages that arrived in it.
 * @property {number[]} operations The latencies of the operations that were answered in it.
 */

/** @type {View} */
export const ratesView = {
  name: "rates",
  title: "Message rates and latencies",
  whyEmpty(trace) {
    if (trace.sends.length) return null;
    return "No message has been sent yet: run the cluster for longer.";
  },
  create: (trace, handlers) => new RatesPanel(trace, handlers),
};

/** Latencies, in the order of the events that ended them. */
class Latencies {
  /** @type {number[]} */
  seqs = [];
  /** @type {number[]} */
  seconds = [];
  /** @type {{sampleSize: number, values: number[]} | null} Cached, because sorting is slow. */
  _lastResult = null;

  /**
   * Return the percentiles of the latencies that have ended within `count` events.
   * @param {number} count
   */
  percentilesAt(count) {
    const sampleSize = countHappened(this.seqs, count);
    if (this._lastResult?.sampleSize !== sampleSize) {
      const values = percentiles(this.seconds.slice(0, sampleSize), PERCENTILE_RANKS);
      this._lastResult = { sampleSize, values };
    }
    return this._lastResult;
  }
}

/** The messages and operations of a run, as lists of events and in time bins. */
class Traffic {
  /** @type {Map<string, number[]>} */
  sendsByType = new Map();
  /** @type {number[]} */
  lost = [];
  /** @type {number[]} */
  duplicated = [];
  /** @type {number[]} The completions of the operations whose outcome is unknown. */
  unknown = [];
  latencies = { flights: new Latencies(), operations: new Latencies() };
  bins = new Bins({ create: emptyBin, merge: mergeBins, maxBins: MAX_BINS });
  /** @type {Map<string, number>} The invocations of pending operations, by client and id. */
  _invocations = new Map();

  /**
   * @param {Trace} trace
   * @param {number} seq
   */
  take(trace, seq) {
    switch (trace.kind[seq]) {
      case "send":
        appendTo(this.sendsByType, trace.name(seq), seq);
        addTo(this.bins.at(trace.time[seq]).sent, trace.name(seq));
        break;
      case "duplicate":
        this.duplicated.push(seq);
        break;
      case "drop":
        this.lost.push(seq);
        break;
      case "deliver":
        if (trace.match[seq] >= 0) this._addLatency(trace, "flights", trace.match[seq], seq);
        break;
      case "invoke":
      case "ok":
      case "info":
        this._takeOperationEvent(trace, seq);
        break;
    }
  }

  /**
   * @param {Trace} trace
   * @param {number} seq
   */
  _takeOperationEvent(trace, seq) {
    const key = `${trace.node[seq]} ${trace.id[seq]}`;
    if (trace.kind[seq] === "invoke") {
      this._invocations.set(key, seq);
      return;
    }
    const invocation = this._invocations.get(key);
    this._invocations.delete(key);
    if (trace.kind[seq] === "info") this.unknown.push(seq);
    else if (invocation !== undefined) this._addLatency(trace, "operations", invocation, seq);
  }

  /**
   * @param {Trace} trace
   * @param {LatencyKind} kind
   * @param {number} startSeq
   * @param {number} endSeq
   */
  _addLatency({ time }, kind, startSeq, endSeq) {
    const seconds = time[endSeq] - time[startSeq];
    this.latencies[kind].seqs.push(endSeq);
    this.latencies[kind].seconds.push(seconds);
    this.bins.at(time[endSeq])[kind].push(seconds);
  }
}

/** @returns {TrafficBin} */
function emptyBin() {
  return { sent: new Map(), flights: [], operations: [] };
}

/**
 * @param {TrafficBin} earlier
 * @param {TrafficBin} later
 * @returns {TrafficBin}
 */
function mergeBins(earlier, later) {
  const sentByType = new Map(earlier.sent);
  for (const [type, count] of later.sent) addTo(sentByType, type, count);
  return {
    sent: sentByType,
    flights: earlier.flights.concat(later.flights),
    operations: earlier.operations.concat(later.operations),
  };
}

/**
 * Return the period over which the current rate is measured: the largest power of ten that is at
 * most a fifth of the run, but at least a millisecond.
 * @param {Trace} trace
 */
function rateWindowSeconds({ now }) {
  return 10 ** Math.max(-3, Math.floor(Math.log10(now / 5)));
}

/** @param {number} count */
function formatCount(count) {
  return count.toLocaleString("en");
}

/** @param {number} perSecond */
function formatRate(perSecond) {
  if (perSecond >= 100) return `${formatCount(Math.round(perSecond))}/s`;
  return `${Number(perSecond.toPrecision(2))}/s`;
}

/** @param {number} seconds */
function formatLatency(seconds) {
  if (seconds >= 1) return formatSeconds(seconds, 2);
  const milliseconds = (seconds * 1000).toPrecision(3).replace(/\.0+$/, "");
  return `${milliseconds} ms`;
}

/**
 * Return the path of a step function that is interrupted at the bins without a value.
 * @param {Strip} strip
 * @param {(number | undefined)[]} values
 * @param {number} binSeconds
 * @param {number} maxValue
 */
function brokenLinePath(strip, values, binSeconds, maxValue) {
  let path = "";
  values.forEach((value, i) => {
    if (value === undefined) return;
    const command = values[i - 1] === undefined ? "M" : "L";
    const left = strip.x(i * binSeconds).toFixed(1);
    const right = strip.x((i + 1) * binSeconds).toFixed(1);
    path += `${command}${left} ${strip.y(value, maxValue).toFixed(1)}H${right}`;
  });
  return path;
}

/** @param {Glyph} glyph */
function glyphIcon({ shape, color, hollow }) {
  const path = svg("path", { class: "lk-glyph", d: outline(shape, 6) });
  return svg(
    "svg",
    { viewBox: "-10 -10 20 20", width: 15, height: 15, "aria-hidden": "true" },
    svg("g", { class: classes(`lk-flight lk-${color}`, hollow && "lk-hollow") }, path),
  );
}

class RatesPanel {
  _legend = html("p", { class: "lk-note" });
  _latencyHeading = html("h4", { class: "lk-strips-head" }, "Latency");

  /**
   * @param {Trace} trace
   * @param {Handlers} handlers
   */
  constructor(trace, { seek }) {
    this._trace = trace;
    this._rateTable = new StripTable({ label: "Messages sent, by type", onseek: seek });
    this._latencyTable = new StripTable({ label: "Latencies", onseek: seek });
    this.element = html(
      "div",
      { class: "lk-charts" },
      this._rateTable.element,
      this._legend,
      this._latencyHeading,
      this._latencyTable.element,
    );
  }

  get _traffic() {
    return gather(this._trace, Traffic);
  }

  /** @param {number} width */
  resize(width) {
    this._rateTable.resize(width);
    this._latencyTable.resize(width);
  }

  /**
   * @param {Scene} scene
   * @param {Emphasis} emphasis
   */
  draw(scene, { glyphs }) {
    this._drawRates(scene, glyphs);

    const kinds = LATENCY_KINDS.filter((kind) => this._traffic.latencies[kind].seqs.length);
    this._latencyHeading.hidden = !kinds.length;
    this._latencyTable.element.hidden = !kinds.length;
    this._latencyTable.setRows(kinds, LATENCY_STRIP_HEIGHT);
    for (const kind of kinds) this._drawLatencyRow(scene, kind);
    this._latencyTable.drawAxis(this._trace);
  }

  /** @param {Scene} scene */
  text({ count }) {
    const { sendsByType, lost, duplicated } = this._traffic;
    const sentTexts = [...sendsByType].map(([type, seqs]) =>
      `${countHappened(seqs, count)} ${type}`
    );
    return `${sentTexts.join(", ")} sent; ` +
      `${countHappened(lost, count)} lost, ${countHappened(duplicated, count)} duplicated. ` +
      `Flights: ${this._describeLatencies("flights", count)}. ` +
      `Operations: ${this._describeLatencies("operations", count)}`;
  }

  /* --- Rates --- */

  /**
   * @param {Scene} scene
   * @param {Map<string, Glyph>} glyphs
   */
  _drawRates(scene, glyphs) {
    const traffic = this._traffic;
    const { sendsByType, bins } = traffic;
    const types = [...sendsByType.keys()]
      .sort((a, b) => sendsByType.get(b).length - sendsByType.get(a).length)
      .slice(0, MAX_TYPE_ROWS);
    const mishaps = [...MISHAP_ROWS.keys()].filter((key) =>
      traffic[MISHAP_ROWS.get(key).name].length
    );
    this._rateTable.setRows([...types, ...mishaps], RATE_STRIP_HEIGHT);

    const maxPerBin = Math.max(1, ...bins.all.flatMap(({ sent }) => [...sent.values()]));
    for (const type of types) this._drawTypeRow(scene, type, glyphs.get(type), maxPerBin);
    for (const key of mishaps) this._drawMishapRow(scene, key);
    this._rateTable.drawAxis(this._trace);

    let legend = `Sent so far · rate in the last ${rateWindowSeconds(this._trace)} s. ` +
      `Full height: ${formatRate(maxPerBin / bins.binSeconds)}, ` +
      `in windows of ${formatSeconds(bins.binSeconds)}`;
    const omittedTypeCount = sendsByType.size - types.length;
    if (omittedTypeCount) legend += ` · ${plural(omittedTypeCount, "rarer type")} not drawn`;
    setText(this._legend, legend);
  }

  /**
   * @param {Scene} scene
   * @param {string} type
   * @param {Glyph} glyph
   * @param {number} maxPerBin The number of messages at the top of every strip.
   */
  _drawTypeRow(scene, type, glyph, maxPerBin) {
    const trace = this._trace;
    const { sendsByType, bins } = this._traffic;
    const { name, value, strip } = this._rateTable.rows.get(type);
    if (!name.firstChild) setChildren(name, glyphIcon(glyph), html("span", { title: type }, type));

    const sends = sendsByType.get(type);
    const windowSeconds = rateWindowSeconds(trace);
    const countSoFar = countHappened(sends, scene.count);
    const countBeforeWindow = countHappened(sends, trace.countAt(scene.time - windowSeconds));
    setText(
      value,
      `${formatCount(countSoFar)} · ${
        formatRate((countSoFar - countBeforeWindow) / windowSeconds)
      }`,
    );

    const shapes = () => {
      const sendsPerBin = bins.all.map(({ sent }) => sent.get(type) ?? 0);
      return [{
        kind: classes(`lk-area lk-${glyph.color}`, glyph.hollow && "lk-area-hollow"),
        d: strip.areaPath(sendsPerBin, bins.binSeconds, maxPerBin),
      }];
    };
    strip.draw(trace, scene.time, {
      shapes,
      label: `${type}: ${plural(countSoFar, "message")} so far`,
    });
  }

  /**
   * @param {Scene} scene
   * @param {string} key
   */
  _drawMishapRow(scene, key) {
    const trace = this._trace;
    const mishap = MISHAP_ROWS.get(key);
    const { name, value, strip } = this._rateTable.rows.get(key);
    if (!name.firstChild) {
      name.append(html("b", { class: "lk-line-sign" }, mishap.sign), html("span", {}, mishap.name));
    }

    const seqs = this._traffic[mishap.name];
    const countSoFar = countHappened(seqs, scene.count);
    const reasons = mishap.name === "lost" ? this._describeReasons(seqs.slice(0, countSoFar)) : "";
    setText(value, joinPresent(" · ", [String(countSoFar), clip(reasons, 26)]));
    setAttribute(value, "title", reasons);

    const shapes = () => {
      const times = seqs.map((seq) => trace.time[seq]);
      return [{ kind: "lk-fault-sign", d: strip.symbolsPath(times, mishap.symbolPath) }];
    };
    strip.draw(trace, scene.time, {
      shapes,
      label: `${countSoFar} messages ${mishap.name} so far`,
    });
  }

  /**
   * Count drops by their reason, the most frequent first.
   * @param {number[]} drops
   */
  _describeReasons(drops) {
    /** @type {Map<string, number>} */
    const countByReason = new Map();
    for (const seq of drops) addTo(countByReason, this._trace.data[seq]);
    const sortedReasons = [...countByReason].sort(([, a], [, b]) => b - a);
    return sortedReasons.map(([reason, count]) => `${reason} ${count}`).join(", ");
  }

  /* --- Latencies --- */

  /**
   * @param {LatencyKind} kind
   * @param {number} count
   */
  _describeLatencies(kind, count) {
    const { sampleSize, values } = this._traffic.latencies[kind].percentilesAt(count);
    if (!sampleSize) return `no ${kind} ended yet`;
    const parts = values.map((seconds, i) => `p${PERCENTILE_RANKS[i]} ${formatLatency(seconds)}`);
    const noun = kind === "flights" ? "flight" : "operation";
    return `${parts.join(" · ")} of ${plural(sampleSize, noun)}`;
  }

  /**
   * @param {Scene} scene
   * @param {LatencyKind} kind
   */
  _drawLatencyRow(scene, kind) {
    const { latencies, unknown } = this._traffic;
    const { sampleSize, values } = latencies[kind].percentilesAt(scene.count);
    const row = this._latencyTable.rows.get(kind);

    let subtitle = "none so far";
    if (sampleSize) {
      subtitle = `${formatCount(sampleSize)} so far`;
      const unknownCount = kind === "operations" ? countHappened(unknown, scene.count) : 0;
      if (unknownCount) subtitle += `, ${unknownCount} unknown`;
    }
    setRowName(row, kind, subtitle);

    if (!row.value.firstChild) {
      const keys = PERCENTILE_RANKS.map((percent) =>
        html("span", { class: `lk-key lk-key-p${percent}` })
      );
      setChildren(row.value, keys);
    }
    PERCENTILE_RANKS.forEach((percent, i) => {
      const latency = sampleSize ? formatLatency(values[i]) : "–";
      setText(row.value.children[i], `p${percent} ${latency}`);
    });

    row.strip.draw(this._trace, scene.time, {
      shapes: () => this._latencyShapes(row, kind),
      label: `Latency of ${kind}: ${this._describeLatencies(kind, scene.count)}`,
    });
  }

  /**
   * Return a curve for each percentile, and state their scale in the row's tooltip.
   * @param {StripRow} row
   * @param {LatencyKind} kind
   * @returns {Shape[]}
   */
  _latencyShapes({ name, strip }, kind) {
    const { all, binSeconds } = this._traffic.bins;
    const percentilesPerBin = all.map((bin) =>
      bin[kind].length ? percentiles(bin[kind], PERCENTILE_RANKS) : []
    );
    const maxLatency = Math.max(0, ...percentilesPerBin.flat());
    setAttribute(name.lastElementChild, "title", `Full height: ${formatLatency(maxLatency)}`);
    return PERCENTILE_RANKS.map((percent, i) => ({
      kind: `lk-curve lk-curve-p${percent}`,
      d: brokenLinePath(
        strip,
        percentilesPerBin.map((values) => values[i]),
        binSeconds,
        maxLatency,
      ),
    }));
  }
}
