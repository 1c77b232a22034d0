/*
 * The wheel and the keys in VS Code. It shows all outputs on one long page, which it moves by script
 * when that page gets a wheel event. It sees no event in a replay's iframe.
 *
 * So a replay reports the wheel to the page. Keys cannot go that way, because VS Code ignores those
 * that a script presses (microsoft/vscode, pull request 319813). Instead, the page takes the focus
 * after a click in a replay, and sends the replay its keys.
 */
import { isNotebookKey } from "./notebook_keys.js";

/** These controls have keys of their own, so they keep the focus. */
const KEYBOARD_CONTROLS = "select, input:not([type=checkbox], [type=range]), .lk-menu *";

/** By default, VS Code scrolls 50 pixels for a notch of the wheel, which has 120 units. */
const WHEEL_UNITS_PER_PIXEL = 120 / 50;
/** An output's height changes while it loads. VS Code has followed each change within this time. */
const SETTLE_MILLISECONDS = 500;
/** The space that is left above an output, in pixels. */
const MARGIN = 8;

/* --- In the replay's iframe --- */

/**
 * Report the wheel and clicks to the page, and act on the keys that it sends. A sandboxed replay
 * cannot tell which host it is in, and the other hosts ignore these reports.
 * @param {HTMLElement} root The player's element.
 */
export function connectToVsCode(root) {
  addEventListener("wheel", reportWheel, { passive: true });
  addEventListener("click", reportClick, { capture: true });
  addEventListener("message", ({ source, data }) => {
    if (source !== parent || data?.labkit !== "player-key") return;
    root.dispatchEvent(new KeyboardEvent("keydown", { key: data.key, shiftKey: data.shiftKey }));
  });
}

/** @param {WheelEvent & {wheelDeltaY?: number}} event */
function reportWheel(event) {
  const { deltaY, deltaMode, wheelDeltaY } = event;
  if (event.ctrlKey || event.composedPath().some((target) => canScroll(target, deltaY))) return;
  parent.postMessage({ labkit: "wheel", deltaY, deltaMode, wheelDeltaY }, "*");
}

/**
 * Return whether a pane has yet to reach its end in the wheel's direction.
 * @param {EventTarget} pane
 * @param {number} deltaY
 */
function canScroll(pane, deltaY) {
  if (!(pane instanceof Element)) return false;
  if (!["auto", "scroll"].includes(getComputedStyle(pane).overflowY)) return false;
  const hiddenBelow = pane.scrollHeight - pane.clientHeight - pane.scrollTop;
  // The heights are rounded, so a fraction of a pixel may remain.
  return (deltaY < 0 ? pane.scrollTop : hiddenBelow) >= 1;
}

/** @param {MouseEvent} event */
function reportClick({ detail: clickCount }) {
  if (!clickCount) return; // A key has pressed a button.
  // The click's own handlers come first, since they may move the focus.
  setTimeout(() => {
    const needsFocus = document.activeElement?.matches(KEYBOARD_CONTROLS) ||
      document.fullscreenElement || getSelection().type === "Range";
    if (!needsFocus) parent.postMessage({ labkit: "clicked" }, "*");
  });
}

/* --- In the page around it --- */

/** Return whether this page holds the outputs of a notebook in VS Code. */
export function isVsCode() {
  return document.body.hasAttribute("data-vscode-theme-kind");
}

/** Listen to the page's replays from now on. */
export function serveReplaysInVsCode() {
  addEventListener("message", ({ source, data }) => {
    const iframes = [...document.querySelectorAll("iframe")];
    const iframe = iframes.find(({ contentWindow }) => contentWindow === source);
    if (!iframe?.closest(".labkit-hold")) return;
    if (data?.labkit === "wheel") turnWheel(data);
    if (["clicked", "key", "leave"].includes(data?.labkit)) takeFocusFrom(iframe);
  });
}

/**
 * Scroll back to the top of a new output, unless the learner has moved on. After Shift+Enter,
 * VS Code keeps the next cell in place, so a tall output grows out of the top of the window.
 * @param {HTMLElement} output
 * @param {AbortSignal} signal Says that the learner or a newer output has taken over.
 */
export async function revealTopInVsCode(output, signal) {
  let height;
  while (height !== output.offsetHeight) {
    height = output.offsetHeight;
    await new Promise((resolve) => setTimeout(resolve, SETTLE_MILLISECONDS));
  }
  const view = await visiblePartOfPage();
  if (signal.aborted || !height || !view.height) return;

  // A lab's track of stages is an output of its own, and belongs to the verdict below it. It is
  // replaced while the check runs, so it must be measured at once.
  const firstPart = output.closest(".cell_container")?.querySelector("[data-awaited]") ?? output;
  const hiddenAbove = view.top - firstPart.getBoundingClientRect().top;
  // A widget can be just above the window, where its static version has pushed it before vanishing.
  const hasMovedOn = output.getBoundingClientRect().bottom < view.top - view.height / 2;
  if (hiddenAbove <= 0 || hasMovedOn) return;
  const units = (hiddenAbove + MARGIN) * WHEEL_UNITS_PER_PIXEL * devicePixelRatio;
  turnWheel({ deltaY: -units, wheelDeltaY: units });
}

/**
 * The page is as high as the whole notebook, so only an observer can tell what the window shows.
 * @returns {Promise<DOMRectReadOnly>}
 */
async function visiblePartOfPage() {
  const cover = document.body.appendChild(document.createElement("div"));
  cover.style.cssText = "position: fixed; inset: 0; pointer-events: none";
  const [entry] = await new Promise((resolve) => new IntersectionObserver(resolve).observe(cover));
  cover.remove();
  return entry.intersectionRect;
}

/** @param {{deltaY: number, deltaMode?: number, wheelDeltaY?: number}} turn */
function turnWheel({ deltaY, deltaMode, wheelDeltaY }) {
  // VS Code prefers `wheelDeltaY`, which is not in the standard, and has the opposite sign.
  const options = { deltaY, deltaMode, wheelDeltaY, bubbles: true };
  document.body.dispatchEvent(new WheelEvent("wheel", options));
}

/**
 * Move the focus to the element around a replay.
 * @param {HTMLIFrameElement} iframe
 */
function takeFocusFrom(iframe) {
  if (document.activeElement !== iframe) return;
  const holder = iframe.parentElement;
  holder.tabIndex = -1;
  holder.onkeydown = (event) => sendPlayerKey(event, iframe);
  holder.focus({ preventScroll: true });
  holder.click(); // Only a click in an output makes VS Code select its cell.
}

/**
 * Send a key to a replay, unless it is one of those that a focused player leaves to the notebook.
 * @param {KeyboardEvent} event
 * @param {HTMLIFrameElement} iframe
 */
function sendPlayerKey(event, iframe) {
  const { key, shiftKey, ctrlKey, metaKey, altKey } = event;
  if (ctrlKey || metaKey || altKey || isNotebookKey(event) || key === "Tab") return;
  iframe.contentWindow.postMessage({ labkit: "player-key", key, shiftKey }, "*");
  if (key === "Escape") return; // It also returns to the notebook.
  event.preventDefault();
  event.stopPropagation();
}
