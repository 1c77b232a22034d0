/* The hash ring: the nodes' tokens, the arcs that they own, the keys, and the latest change. */
import { classes, html, setAttribute, setChildren, setText, svg } from "../base/dom.js";
import { joinPresent } from "../base/format.js";
import { COLORS } from "../base/glyphs.js";
import { gather } from "../data/gather.js";
import {
  fractionOf,
  keysIn,
  ownedArcs,
  ownerOf,
  shares,
  TokenHistory,
  transfersBetween,
} from "../data/hashring.js";
import { addTo } from "../data/indexes.js";
import { formatNumber, formatSeconds, plural, truncate } from "../base/words.js";

/** @import { Arc, OwnedArc, Token, Transfer } from "../data/hashring.js" */
/** @import { Trace } from "../data/trace.js" */
/** @import { ViewState, Handlers, NodeRecord, Point } from "../types.d.ts" */
/** @import { Scene, SceneNode, View } from "../types.d.ts" */

/* Lengths in the picture's own units. A label takes the first radius at which it has room. */
const RING_RADIUS = 100;
const TRANSFER_RADIUS = 114;
const NODE_LABEL_RADII = [123, 128, 134, 140, 145];
const KEY_LABEL_RADII = [81, 68, 55, 42, 29];
/** A key's name begins this far beside the centre of its dot. */
const KEY_NAME_OFFSET = 7;
/** The space that a label takes. Bold names of nodes need more space to be read as two. */
const NODE_LABEL_METRICS = { characterWidth: 7.5, lineHeight: 15 };
const KEY_LABEL_METRICS = { characterWidth: 4.6, lineHeight: 9 };
const LABEL_GAP = 2;
/** The circle around a misplaced key is this much larger than its dot. */
const KEY_CIRCLE_MARGIN = 2;
const VIEW_BOX_WITH_LABELS = "-175 -150 350 300";
const VIEW_BOX_WITHOUT_LABELS = "-125 -125 250 250";

/* Beyond these counts, labels are left out, symbols get smaller, and rows become compact. */
const MAX_LABELS = 26;
const MAX_LARGE_SYMBOLS = 60;
const MAX_TALL_ROWS = 12;
const MAX_LISTED_TRANSFERS = 4;
const MAX_LISTED_KEYS = 3;
/** When the colours are used up, nodes are told apart by this many dash patterns. */
const DASH_COUNT = 3;

/**
 * @typedef {object} StoredKey
 * @property {string} key
 * @property {number | null} position
 * @property {string[]} holders The nodes that store it.
 */
/** @typedef {StoredKey & {owner: string | null, isMisplaced: boolean}} Key */

/**
 * The latest change of the tokens.
 * @typedef {object} Change
 * @property {number} seq
 * @property {Token[]} tokensBefore
 * @property {StoredKey[]} keysBefore
 * @property {Transfer[]} transfers
 */

/**
 * The ring at one moment.
 * @typedef {object} Ring
 * @property {number} size The number of positions.
 * @property {Token[]} tokens
 * @property {Key[]} keys
 * @property {Change | null} change
 */

/** @type {View} */
export const ringView = {
  name: "ring",
  title: "Hash ring",
  whyEmpty(trace) {
    if (gather(trace, TokenHistory).changeSeqs.length) return null;
    return "No node is on a ring yet: a public attribute `tokens`, its positions on the circle " +
      "(one or more numbers), and `keys`, what it stores, as {key: position}. " +
      "Run the cluster for longer, or give your attribute that name.";
  },
  create: (trace, handlers) => new RingPanel(trace, handlers),
};

const LEGEND = "A position belongs to the next token clockwise · tick: a token · " +
  "dot: a key at its owner · circled dot: its owner does not have it · " +
  "dashed band outside: most recently changed owner";

class RingPanel {
  _picture = svg("svg", { class: "lk-circle", viewBox: VIEW_BOX_WITH_LABELS, role: "img" });
  _shareList = html("div", { class: "lk-shares" });
  _summary = html("p", { class: "lk-summary" });
  _drawnKey = "";
  /** The event to which the button of the latest change leads. */
  _changeSeq = 0;

  /**
   * @param {Trace} trace
   * @param {Handlers} handlers
   */
  constructor(trace, handlers) {
    this._trace = trace;
    this._handlers = handlers;
    this._changeButton = html("button", {
      type: "button",
      class: "lk-summary lk-summary-button",
      onclick: () => handlers.goTo(this._changeSeq),
    });
    // The sentences come last, so that nothing moves when they appear or grow.
    const details = html("div", {}, this._shareList, this._summary, this._changeButton);
    this.element = html(
      "div",
      { class: "lk-charts" },
      html("div", { class: "lk-circle-holder" }, this._picture, details),
      html("p", { class: "lk-note" }, LEGEND),
    );
  }

  /**
   * @param {Scene} scene
   * @param {ViewState} viewState
   */
  draw(scene, { selected }) {
    const selectedNode = selected?.type === "node" ? selected.id : null;
    const key = `${scene.count} ${this._trace.length} ${selectedNode}`;
    if (key === this._drawnKey) return;
    this._drawnKey = key;

    const ring = ringAt(this._trace, scene);
    this._changeSeq = ring.change?.seq ?? 0;
    this._changeButton.hidden = !ring.change;
    setText(this._changeButton, describeChange(this._trace, ring));

    const balance = describeBalance(ring);
    setText(this._summary, joinPresent(" · ", [balance, describeDeparture(ring, selectedNode)]));
    setAttribute(this._picture, "aria-label", balance);
    this._drawRing(ring, selectedNode);
    this._drawShares(ring, scene, selectedNode);
  }

  /** @param {Scene} scene */
  text(scene) {
    const ring = ringAt(this._trace, scene);
    const owners = [...shares(ring.tokens, ring.size)]
      .map(([id, share]) => `${id} owns ${formatPercent(share)}`)
      .join(", ");
    return joinPresent("; ", [describeBalance(ring), owners, describeChange(this._trace, ring)]);
  }

  /**
   * Return the classes that give a node its colour and its dashes.
   * @param {string} id
   */
  _nodeClasses(id) {
    const index = this._trace.nodes.indexOf(id);
    const dashes = Math.floor(index / COLORS.length) % DASH_COUNT;
    return `lk-${COLORS[index % COLORS.length]} lk-dash-${dashes}`;
  }

  /**
   * @param {Ring} ring
   * @param {string | null} selectedNode
   */
  _drawRing({ size, tokens, keys, change }, selectedNode) {
    const hasSelection = this._trace.nodes.includes(selectedNode);
    const classesOf = (/** @type {string} */ id) =>
      classes(this._nodeClasses(id), hasSelection && id !== selectedNode && "lk-faint");
    const arcs = ownedArcs(tokens, size);

    const arcShapes = arcs.map((arc) => {
      const share = formatPercent(fractionOf(arc, size));
      return svg("path", {
        class: `lk-owned ${classesOf(arc.node)}`,
        "data-node": arc.node,
        d: arcPath(arc, size, RING_RADIUS),
        onclick: () => this._handlers.select({ type: "node", id: arc.node }),
      }, svg("title", {}, `${arc.node} owns ${share}, up to ${formatNumber(arc.to)}`));
    });

    const labelledArcs = arcsToLabel(arcs, tokens.length, selectedNode);
    const labelsEveryToken = labelledArcs.length === tokens.length;
    const placer = new LabelPlacer({
      radii: NODE_LABEL_RADII,
      ...NODE_LABEL_METRICS,
      inside: false,
    });
    const labels = labelledArcs.map(({ from, to, node }) => {
      const text = truncate(node, 9);
      const position = labelsEveryToken ? to : (from + to) / 2;
      const { x, y, anchor } = placer.place(text, position, size);
      return svg("text", {
        class: `lk-arc-name ${classesOf(node)}`,
        x: x.toFixed(1),
        y: (y + 3).toFixed(1),
        "text-anchor": anchor,
      }, text);
    });

    const viewBox = labels.length ? VIEW_BOX_WITH_LABELS : VIEW_BOX_WITHOUT_LABELS;
    setAttribute(this._picture, "viewBox", viewBox);
    setChildren(
      this._picture,
      arcShapes,
      change?.transfers.map((transfer) => transferShape(transfer, size)),
      tokenShapes(tokens, size),
      labels,
      keyShapes(keys, size),
    );
  }

  /**
   * Draw the list that shows each node's share of the ring as a bar.
   * @param {Ring} ring
   * @param {Scene} scene
   * @param {string | null} selectedNode
   */
  _drawShares({ size, tokens, keys }, { nodes }, selectedNode) {
    const list = this._shareList;
    list.classList.toggle("lk-charts-dense", nodes.length > MAX_TALL_ROWS);
    if (list.children.length !== nodes.length) {
      setChildren(list, nodes.map(({ id }) => this._createShareRow(id)));
    }

    const shareByNode = shares(tokens, size);
    const largestShare = Math.max(0.0001, ...shareByNode.values());
    nodes.forEach((node, i) => {
      const { id } = node;
      const share = shareByNode.get(id);
      const keyCount = keys.filter(({ holders }) => holders.includes(id)).length;
      const tokenCount = tokens.filter((token) => token.node === id).length;
      const text = share === undefined
        ? whyNoShare(node)
        : `${formatPercent(share)} · ${plural(keyCount, "key")}`;
      const barPercent = (100 * (share ?? 0)) / largestShare;

      const row = list.children[i];
      const [name, barBackground, description] = row.children;
      setText(name, id);
      setAttribute(barBackground.firstElementChild, "style", `width:${barPercent.toFixed(1)}%`);
      setText(description, text);
      setAttribute(row, "title", `${id}: ${plural(tokenCount, "token")}, ${text}`);
      row.classList.toggle("lk-selected", id === selectedNode);
    });
  }

  /** @param {string} id */
  _createShareRow(id) {
    const onclick = () => this._handlers.select({ type: "node", id });
    return html(
      "button",
      { type: "button", class: "lk-share", "data-node": id, onclick },
      html("b"),
      html("span", { class: "lk-share-bar" }, html("i", { class: this._nodeClasses(id) })),
      html("span"),
    );
  }
}

/* --- Reading the ring from the trace --- */

/**
 * @param {Trace} trace
 * @param {Scene} scene
 * @returns {Ring}
 */
function ringAt(trace, scene) {
  const history = gather(trace, TokenHistory);
  const tokens = history.tokensAt(scene.count);
  const keys = storedKeys(scene.nodes.map(({ record }) => record)).map((key) => {
    const owner = key.position === null ? null : ownerOf(tokens, key.position);
    return { ...key, owner, isMisplaced: owner !== null && !key.holders.includes(owner) };
  });
  const size = history.ringSize(keys.map(({ position }) => position ?? 0));

  const seq = history.lastChange(trace, scene.count);
  const tokensBefore = seq === null ? [] : history.tokensAt(seq);
  if (!tokensBefore.length) return { size, tokens, keys, change: null };
  const change = {
    seq,
    tokensBefore,
    keysBefore: storedKeys(trace.world(seq).nodes.values()),
    transfers: transfersBetween(tokensBefore, tokens, size),
  };
  return { size, tokens, keys, change };
}

/**
 * Return the keys that the running nodes store.
 * @param {Iterable<NodeRecord>} records
 */
function storedKeys(records) {
  /** @type {Map<string, StoredKey>} */
  const storedByKey = new Map();
  for (const { id, up, state } of records) {
    if (!up) continue;
    for (const { key, position } of keysIn(state.keys)) {
      if (!storedByKey.has(key)) storedByKey.set(key, { key, position, holders: [] });
      storedByKey.get(key).holders.push(id);
    }
  }
  return [...storedByKey.values()];
}

/* --- Sentences --- */

/** @param {number} fraction */
function formatPercent(fraction) {
  return `${(100 * fraction).toFixed(1)} %`;
}

/**
 * Name the first few keys, and count the others.
 * @param {string[]} keys
 */
function listKeys(keys) {
  const text = keys.slice(0, MAX_LISTED_KEYS).map((key) => truncate(key, 40)).join(", ");
  const omittedCount = keys.length - MAX_LISTED_KEYS;
  return omittedCount > 0 ? `${text} and ${omittedCount} more` : text;
}

/** @param {SceneNode} node */
function whyNoShare({ up, boot }) {
  if (up) return "not on the ring";
  return boot ? "✕ crashed" : "not started";
}

/**
 * Say how evenly the ring is divided, and whether the keys are where they belong.
 * @param {Ring} ring
 */
function describeBalance({ size, tokens, keys }) {
  const nodeShares = [...shares(tokens, size).values()];
  const parts = [`${plural(nodeShares.length, "node")} with ${plural(tokens.length, "token")}`];
  if (nodeShares.length) {
    const imbalance = Math.max(...nodeShares) * nodeShares.length;
    parts.push(`the largest share is ${imbalance.toFixed(2)} times the fair share`);
  }
  parts.push(plural(keys.length, "key"));

  const misplacedKeys = keys.filter(({ isMisplaced }) => isMisplaced).map(({ key }) => key);
  if (misplacedKeys.length) {
    parts.push(`${misplacedKeys.length} not at their owner: ${listKeys(misplacedKeys)}`);
  }
  const unplacedKeys = keys.filter(({ position }) => position === null);
  if (unplacedKeys.length) parts.push(`${unplacedKeys.length} without a position`);
  return parts.join(" · ");
}

/**
 * Say who would take over if a node left. The result is "" if nothing would change.
 * @param {Ring} ring
 * @param {string | null} id
 */
function describeDeparture({ size, tokens }, id) {
  const remainingTokens = tokens.filter(({ node }) => node !== id);
  if (remainingTokens.length === tokens.length) return "";
  const transfers = transfersBetween(tokens, remainingTokens, size);
  return transfers.length ? `if ${id} left: ${describeTransfers(transfers, size)}` : "";
}

/**
 * Say who gives how much to whom, the largest amounts first.
 * @param {Transfer[]} transfers
 * @param {number} ringSize
 */
function describeTransfers(transfers, ringSize) {
  /** @type {Map<string, number>} */
  const shareByPair = new Map();
  for (const transfer of transfers) {
    addTo(shareByPair, `${transfer.giver} → ${transfer.taker}`, fractionOf(transfer, ringSize));
  }
  const largestTransfers = [...shareByPair].sort(([, a], [, b]) => b - a).slice(
    0,
    MAX_LISTED_TRANSFERS,
  );
  const text = largestTransfers.map(([pair, share]) => `${pair} ${formatPercent(share)}`).join(
    ", ",
  );
  const omittedCount = shareByPair.size - largestTransfers.length;
  return omittedCount ? `${text} and ${omittedCount} more` : text;
}

/**
 * Describe the latest change of the tokens, and its effect on the keys. The result is "" if there
 * was none.
 * @param {Trace} trace
 * @param {Ring} ring
 */
function describeChange(trace, { size, tokens, keys, change }) {
  if (!change) return "";
  const { seq, tokensBefore, keysBefore, transfers } = change;
  const time = formatSeconds(trace.time[seq]);
  const movedShare = transfers.reduce((sum, transfer) => sum + fractionOf(transfer, size), 0);
  let text = `${describeMembership(tokensBefore, tokens)} at ${time}: ` +
    `${formatPercent(movedShare)} of the ring changed owner`;
  if (transfers.length) text += ` (${describeTransfers(transfers, size)})`;

  const movedKeys = keysBefore.filter(({ position }) =>
    position !== null && ownerOf(tokensBefore, position) !== ownerOf(tokens, position)
  );
  text += `, with ${movedKeys.length} of ${plural(keysBefore.length, "key")}`;

  const currentKeys = new Set(keys.map(({ key }) => key));
  const lostKeys = keysBefore.map(({ key }) => key).filter((key) => !currentKeys.has(key));
  if (lostKeys.length) {
    text += `; ${lostKeys.length} of them stored nowhere now: ${listKeys(lostKeys)}`;
  }
  return text;
}

/**
 * Say which nodes have joined or left the ring.
 * @param {Token[]} tokensBefore
 * @param {Token[]} tokensAfter
 */
function describeMembership(tokensBefore, tokensAfter) {
  const oldMembers = new Set(tokensBefore.map(({ node }) => node));
  const newMembers = new Set(tokensAfter.map(({ node }) => node));
  const joinedIds = [...newMembers].filter((id) => !oldMembers.has(id));
  const departedIds = [...oldMembers].filter((id) => !newMembers.has(id));
  const parts = [];
  if (joinedIds.length) parts.push(`${joinedIds.join(", ")} joined`);
  if (departedIds.length) parts.push(`${departedIds.join(", ")} left`);
  return parts.join(", ") || "tokens moved";
}

/* --- Shapes --- */

/**
 * Return the point for a position. Position 0 is at the top, and positions grow clockwise.
 * @param {number} position
 * @param {number} ringSize
 * @param {number} radius
 * @returns {Point}
 */
function pointAt(position, ringSize, radius) {
  const angle = (2 * Math.PI * position) / ringSize;
  return { x: radius * Math.sin(angle), y: -radius * Math.cos(angle) };
}

/**
 * @param {Arc} arc
 * @param {number} ringSize
 * @param {number} radius
 */
function arcPath(arc, ringSize, radius) {
  const coordinatesAt = (/** @type {number} */ position) => {
    const { x, y } = pointAt(position, ringSize, radius);
    return `${x.toFixed(2)} ${y.toFixed(2)}`;
  };
  const start = `M${coordinatesAt(arc.from)}`;
  const curve = `A${radius} ${radius} 0`;
  const fraction = fractionOf(arc, ringSize);
  if (fraction > 0.9999) {
    // SVG draws nothing for an arc that ends where it begins, so draw two halves.
    const middle = coordinatesAt((arc.from + arc.to) / 2);
    return `${start}${curve} 0 1 ${middle}${curve} 0 1 ${coordinatesAt(arc.to)}`;
  }
  const largeArcFlag = fraction > 0.5 ? 1 : 0;
  return `${start}${curve} ${largeArcFlag} 1 ${coordinatesAt(arc.to)}`;
}

/**
 * Choose the arcs to label: all if there is room, or else each node's longest one, or else those of
 * the selected node.
 * @param {OwnedArc[]} arcs
 * @param {number} tokenCount
 * @param {string | null} selectedNode
 */
function arcsToLabel(arcs, tokenCount, selectedNode) {
  if (tokenCount <= MAX_LABELS) return arcs;
  /** @type {Map<string, OwnedArc>} */
  const longestByNode = new Map();
  for (const arc of arcs) {
    const longestArc = longestByNode.get(arc.node);
    if (!longestArc || arc.to - arc.from > longestArc.to - longestArc.from) {
      longestByNode.set(arc.node, arc);
    }
  }
  if (longestByNode.size <= MAX_LABELS) return [...longestByNode.values()];
  return arcs.filter(({ node }) => node === selectedNode);
}

/**
 * @param {Transfer} transfer
 * @param {number} ringSize
 */
function transferShape(transfer, ringSize) {
  const share = formatPercent(fractionOf(transfer, ringSize));
  return svg(
    "path",
    { class: "lk-handed", d: arcPath(transfer, ringSize, TRANSFER_RADIUS) },
    svg("title", {}, `${transfer.giver} → ${transfer.taker}: ${share}`),
  );
}

/**
 * Draw a tick across the ring for each token.
 * @param {Token[]} tokens
 * @param {number} ringSize
 */
function tokenShapes(tokens, ringSize) {
  const isCrowded = tokens.length > MAX_LARGE_SYMBOLS;
  const halfLength = isCrowded ? 6 : 10;
  return tokens.map(({ position }) => {
    const innerPoint = pointAt(position, ringSize, RING_RADIUS - halfLength);
    const outerPoint = pointAt(position, ringSize, RING_RADIUS + halfLength);
    return svg("line", {
      class: classes("lk-token", isCrowded && "lk-token-thin"),
      x1: innerPoint.x.toFixed(1),
      y1: innerPoint.y.toFixed(1),
      x2: outerPoint.x.toFixed(1),
      y2: outerPoint.y.toFixed(1),
    });
  });
}

/**
 * Draw a symbol inside the ring for each key that has a position, with its name if there is room.
 * @param {Key[]} allKeys
 * @param {number} ringSize
 */
function keyShapes(allKeys, ringSize) {
  const keys = allKeys.filter(({ position }) => position !== null);
  keys.sort((a, b) => a.position - b.position);
  const dotRadius = keys.length > MAX_LARGE_SYMBOLS ? 1.6 : 3;
  const placer = new LabelPlacer({ radii: KEY_LABEL_RADII, ...KEY_LABEL_METRICS, inside: true });

  return keys.map((key) => {
    const text = keys.length <= MAX_LABELS ? truncate(key.key, 10) : "";
    const place = text ? placer.place(text, key.position, ringSize) : null;
    const radius = place?.radius ?? KEY_LABEL_RADII[0];
    const symbol = keySymbol(key, pointAt(key.position, ringSize, radius), dotRadius);
    if (!place) return symbol;
    const label = svg("text", {
      class: "lk-key-name",
      x: place.x.toFixed(1),
      dx: place.anchor === "end" ? -KEY_NAME_OFFSET : KEY_NAME_OFFSET,
      y: (place.y + 2.6).toFixed(1),
      "text-anchor": place.anchor,
    }, text);
    return [symbol, label];
  });
}

/**
 * Draw a dot for a key, and circle it if its owner does not store it.
 * @param {Key} key
 * @param {Point} centre
 * @param {number} dotRadius
 */
function keySymbol({ key, position, owner, holders, isMisplaced }, { x, y }, dotRadius) {
  const description = `${key} at ${formatNumber(position)}: belongs to ${owner ?? "nobody"}, ` +
    `stored at ${holders.join(", ")}`;
  const title = svg("title", {}, description);
  const centre = { cx: x.toFixed(1), cy: y.toFixed(1) };
  const dot = svg("circle", { class: "lk-key-dot", ...centre, r: dotRadius });
  const circle = { class: "lk-key-wrong", ...centre, r: dotRadius + KEY_CIRCLE_MARGIN };
  return svg("g", {}, title, dot, isMisplaced ? svg("circle", circle) : null);
}

/**
 * A place for a label: the point and the kind of its anchor, and the span that it covers.
 * @typedef {Point & {radius: number, anchor: string, left: number, right: number}} LabelPlace
 */

/** Places labels around the ring so that they do not overlap, as far as that is possible. */
class LabelPlacer {
  /** @type {LabelPlace[]} */
  _taken = [];

  /**
   * @param {object} options
   * @param {number[]} options.radii The radii to try, in order.
   * @param {number} options.characterWidth
   * @param {number} options.lineHeight
   * @param {boolean} options.inside Whether the labels are inside the ring, each with a symbol.
   */
  constructor(options) {
    this._options = options;
  }

  /**
   * @param {string} text
   * @param {number} position
   * @param {number} ringSize
   */
  place(text, position, ringSize) {
    const { radii, characterWidth } = this._options;
    const width = text.length * characterWidth;
    const candidates = radii.map((radius) => ({
      radius,
      ...this._extendFrom(pointAt(position, ringSize, radius), width),
    }));
    const overlaps = candidates.map((candidate) => this._overlapAt(candidate));
    const chosenPlace = candidates[overlaps.indexOf(Math.min(...overlaps))];
    this._taken.push(chosenPlace);
    return chosenPlace;
  }

  /**
   * Let a label extend from a point, away from the ring.
   * @param {Point} point
   * @param {number} textWidth
   */
  _extendFrom({ x, y }, textWidth) {
    const { inside } = this._options;
    const isAtTopOrBottom = Math.abs(x) < 14;
    if (!inside && isAtTopOrBottom) {
      return { x, y, anchor: "middle", left: x - textWidth / 2, right: x + textWidth / 2 };
    }
    const offset = inside ? KEY_NAME_OFFSET : 0;
    const reach = offset + textWidth;
    const extendsLeft = inside ? x > 0 : x <= 0;
    if (extendsLeft) return { x, y, anchor: "end", left: x - reach, right: x + offset };
    return { x, y, anchor: "start", left: x - offset, right: x + reach };
  }

  /**
   * Return how deeply a label would reach into the space of another, or 0 if its place is free.
   * @param {LabelPlace} place
   */
  _overlapAt({ y, left, right }) {
    const depths = this._taken.map((other) => {
      const vertical = this._options.lineHeight - Math.abs(other.y - y);
      const horizontal = Math.min(right - other.left, other.right - left) + LABEL_GAP;
      return Math.min(vertical, horizontal);
    });
    return Math.max(0, ...depths);
  }
}
