/*
 * Runs as the last child of a verdict: the output of `check`, `step` or `explore`. It brings a new
 * verdict into view, and lets its step numbers move its replay. Its Python side is
 * labkit/explore/counterexamples/counterexample_view.py.
 */
import { bringIntoView, isInRunningCell } from "../base/scrolling.js";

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

const verdict = document.currentScript?.parentElement;
if (verdict) {
  linkSteps(verdict);
  if (isInRunningCell(verdict)) bringIntoView(verdict);
}
