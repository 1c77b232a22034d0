/* While "Inspect" is closed, the inspector is a menu that floats over the picture. */
import { clamp } from "../base/numbers.js";
import { zoomOf } from "../base/page.js";

/** @import { Player } from "./player.js" */

/** The pixels between a node or a message and its menu. */
const MENU_GAP = 8;
/** The radius in pixels of the area around a message that its menu leaves free. */
const MESSAGE_RADIUS = 14;

/**
 * Put the inspector beside what is selected.
 * @param {Player} player
 */
export function placeMenu(player) {
  const menu = player.inspector.element;
  const stage = player.frame.stage.getBoundingClientRect();
  const target = boxOfSelection(player) ?? stage;
  const { width, height } = menu.getBoundingClientRect();
  const zoom = zoomOf(player.frame.stage);

  // Nodes stand around the middle, which messages cross. This side therefore hides the least.
  const isOnLeft = target.left + target.right < stage.left + stage.right;
  const prefersLeft = player.selected.type === "node" ? isOnLeft : !isOnLeft;
  const sides = [target.right + MENU_GAP, target.left - MENU_GAP - width];
  if (prefersLeft) sides.reverse();
  const left = sides.find((x) => x >= stage.left && x + width <= stage.right) ?? sides[0];
  const top = target.top + (target.height - height) / 2;
  menu.style.left = `${clamp(left - stage.left, 0, stage.width - width) / zoom}px`;
  menu.style.top = `${clamp(top - stage.top, 0, stage.height - height) / zoom}px`;
}

/**
 * Return where the selected node, link or message is on the screen, if it is in the picture.
 * @param {Player} player
 * @returns {DOMRect | undefined}
 */
function boxOfSelection({ selected, frame: { stage } }) {
  /** @param {string} id */
  const boxOfNode = (id) =>
    stage.querySelector(`[data-node="${CSS.escape(id)}"] .lk-emblem`)?.getBoundingClientRect();
  /** @param {number} x @param {number} y */
  const boxAround = (x, y) =>
    new DOMRect(x - MESSAGE_RADIUS, y - MESSAGE_RADIUS, 2 * MESSAGE_RADIUS, 2 * MESSAGE_RADIUS);

  if (selected.type === "node") return boxOfNode(selected.id);
  if (selected.type === "link") {
    const [a, b] = selected.id.split(">").map(boxOfNode);
    return a && b && boxAround((a.left + b.right) / 2, (a.top + b.bottom) / 2);
  }
  const label = stage.querySelector(`.lk-label[data-seq="${selected.id}"]`);
  if (label) return label.getBoundingClientRect();
  /** @type {HTMLCanvasElement & {spots: {seq: number, x: number, y: number}[]} | null} */
  const canvas = stage.querySelector(".lk-flights");
  const spot = canvas?.spots.find(({ seq }) => seq === selected.id);
  if (!spot) return undefined;
  const { left, top } = canvas.getBoundingClientRect();
  const zoom = zoomOf(stage);
  return boxAround(left + spot.x * zoom, top + spot.y * zoom);
}
