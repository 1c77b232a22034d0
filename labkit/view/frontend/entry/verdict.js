/*
 * Runs as the last child of a verdict: the output of `check`, `step` or `explore`. It brings a new
 * verdict into view, and lets its step numbers move its replay. Its Python side is
 * labkit/explore/counterexamples/counterexample_view.py.
 */

/** The space that is left above or below a verdict after scrolling, in pixels. */
const MARGIN = 8;

/** After Shift+Enter, JupyterLab may have scrolled the cell up to this many pixels out of view. */
const JUST_OUT_OF_VIEW = 60;

/**
 * JupyterLab scrolls back to the next cell while the output settles, and the replay changes its
 * height once it has loaded. So the verdict is held in view for this long.
 */
const HOLD_MILLISECONDS = 3000;

/** These end the hold at once: the learner has taken over, or a newer verdict has. */
const NEWER_VERDICT = "labkit-verdict";
const TAKEOVER_EVENTS = ["wheel", "keydown", "pointerdown", "touchstart", NEWER_VERDICT];

/**
 * Show a step in the verdict's replay when the learner clicks its number.
 * @param {HTMLElement} verdict
 */
function linkSteps(verdict) {
  verdict.addEventListener("click", ({ target }) => {
    const button = target instanceof Element ? target.closest("button[data-step]") : null;
    const replay = verdict.querySelector("iframe");
    if (!button || !replay) return;
    const step = Number(button.getAttribute("data-step"));
    replay.contentWindow.postMessage({ labkit: "show-step", step }, "*");
    replay.scrollIntoView({ block: "nearest" });
  });
}

/**
 * Return whether a cell is being executed. The outputs of a saved notebook arrive in idle cells.
 * @param {Element} cell
 */
function isRunning(cell) {
  return Boolean(cell.querySelector(".jp-InputPrompt")?.textContent.includes("*"));
}

/**
 * Return whether the learner has gone on to edit another cell. The empty cell that Shift+Enter adds
 * at the end of a notebook does not count.
 * @param {Element} cell
 */
function isEditingElsewhere(cell) {
  const editor = document.activeElement?.closest(".cm-content");
  return Boolean(editor?.textContent) && !cell.contains(editor);
}

/**
 * Return whether a cell was in view before its verdict arrived.
 * @param {Element} cell
 * @param {HTMLElement} verdict
 * @param {Element} scroller
 */
function wasInView(cell, verdict, scroller) {
  verdict.hidden = true;
  const cellBox = cell.getBoundingClientRect();
  const view = scroller.getBoundingClientRect();
  verdict.hidden = false;
  return cellBox.bottom > view.top - JUST_OUT_OF_VIEW && cellBox.top < view.bottom;
}

/**
 * Scroll as little as is needed to show the whole verdict. If it is too high, show its top.
 * @param {HTMLElement} verdict
 * @param {Element} scroller
 */
function reveal(verdict, scroller) {
  const box = verdict.getBoundingClientRect();
  const view = scroller.getBoundingClientRect();
  const roomAbove = box.top - view.top - MARGIN;
  const hiddenBelow = Math.max(0, box.bottom + MARGIN - view.bottom);
  const distance = Math.min(roomAbove, hiddenBelow);
  if (Math.abs(distance) >= 1) scroller.scrollTop += distance;
}

/**
 * @param {HTMLElement} verdict
 * @param {Element} scroller
 */
function holdInView(verdict, scroller) {
  globalThis.dispatchEvent(new Event(NEWER_VERDICT));
  const hold = new AbortController();
  const release = () => hold.abort();
  for (const type of TAKEOVER_EVENTS) {
    globalThis.addEventListener(type, release, { capture: true, signal: hold.signal });
  }
  // A click in the replay reaches this page only as the loss of its focus.
  globalThis.addEventListener("blur", release, { signal: hold.signal });

  const deadline = performance.now() + HOLD_MILLISECONDS;
  const revealAgain = () => {
    if (hold.signal.aborted) return;
    if (verdict.offsetParent) reveal(verdict, scroller);
    if (performance.now() < deadline) requestAnimationFrame(revealAgain);
    else release();
  };
  revealAgain();
}

/** @param {HTMLElement} verdict */
function revealIfAwaited(verdict) {
  const cell = verdict.closest(".jp-CodeCell");
  const scroller = verdict.closest(".jp-WindowedPanel-outer");
  if (!cell || !scroller || !isRunning(cell) || isEditingElsewhere(cell)) return;
  if (wasInView(cell, verdict, scroller)) holdInView(verdict, scroller);
}

const verdict = document.currentScript?.parentElement;
if (verdict) {
  linkSteps(verdict);
  revealIfAwaited(verdict);
}
