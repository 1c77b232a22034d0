/*
 * Runs as the last child of a verdict: the output of `check`, `step` or `explore`. It brings a new
 * verdict into view, and lets its step numbers move its replay. Its Python side is
 * labkit/explore/counterexamples/counterexample_view.py.
 */
import { bringIntoView, isInRunningCell } from "../base/scrolling.js";
import { isVsCode } from "../base/vs_code.js";

/** After a jump, JupyterLab has measured the cells around the target within this time. */
const SETTLE_MILLISECONDS = 400;

/**
 * Show a step in the verdict's replay when the learner clicks its number.
 * @param {HTMLElement} verdict
 */
function linkSteps(verdict) {
  verdict.addEventListener("click", ({ target }) => {
    const button = target instanceof Element ? target.closest("button[data-step]") : null;
    // A folded debugger comes after another replay.
    const replay = button?.closest("details, .labkit-result").querySelector("iframe");
    if (!replay) return;
    const step = Number(button.getAttribute("data-step"));
    replay.contentWindow.postMessage({ labkit: "show-step", step }, "*");
    replay.scrollIntoView({ block: "nearest" });
  });
}

/**
 * Follow a link to a heading of the notebook twice. JupyterLab scrolls by the estimated heights of
 * the cells that it has not shown yet, so its first attempt can miss by more than a screen.
 * @param {HTMLElement} verdict
 */
function linkHeadings(verdict) {
  verdict.addEventListener("click", ({ target, isTrusted }) => {
    const link = target instanceof Element ? target.closest('a[href^="#"]') : null;
    if (isTrusted && link instanceof HTMLElement) {
      setTimeout(() => link.click(), SETTLE_MILLISECONDS);
    }
  }, { capture: true });
}

const verdict = document.currentScript?.parentElement;
if (verdict) {
  linkSteps(verdict);
  linkHeadings(verdict);
  // VS Code does not tell an output whether its cell is running. A verdict within a widget, such as
  // that of `why`, is opened by a click, so the learner is already looking at it.
  const mayBeNew = isVsCode() && !verdict.closest(".labkit-shown");
  if (isInRunningCell(verdict) || mayBeNew) bringIntoView(verdict);
}
