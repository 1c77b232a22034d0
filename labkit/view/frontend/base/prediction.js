/*
 * Lets a prediction's run play before its answer appears, in a widget and in its static version.
 * The markup is in labkit/course/notebook/predictions.py. Without scripts it withholds nothing.
 */

/** While an element has this attribute, the style sheet hides the answer inside it. */
const PLAYING = "data-playing";

/**
 * Play the run, and withhold the answer until it has ended or the learner skips it.
 * @param {HTMLElement} root The element that contains the prediction, or is about to.
 * @returns {() => void} A function that stops waiting.
 */
export function playBeforeAnswer(root) {
  const waiting = new AbortController();
  const { signal } = waiting;
  const player = () => root.querySelector(".run")?.querySelector("iframe")?.contentWindow;
  const play = () => player()?.postMessage({ labkit: "play" }, "*");
  const reveal = () => {
    // The button is about to vanish, and would take the keyboard's focus with it.
    if (root.querySelector(".skip:focus")) root.focus({ preventScroll: true });
    root.removeAttribute(PLAYING);
    waiting.abort();
  };

  globalThis.addEventListener("message", ({ data, source }) => {
    if (source !== player()) return;
    if (data?.labkit === "replay") play(); // The player has only now loaded.
    if (data?.labkit === "ended") reveal();
  }, { signal });
  root.addEventListener("click", ({ target }) => {
    if (target !== root.querySelector(".skip")) return;
    player()?.postMessage({ labkit: "skip" }, "*");
    reveal();
  }, { signal });

  root.setAttribute(PLAYING, "");
  play();
  return reveal;
}

/**
 * Start the run of a static prediction, if a click has chosen its first option.
 * @param {MouseEvent} event
 */
export function playStaticPrediction({ target }) {
  if (!(target instanceof Element) || !target.matches(".answers summary")) return;
  /** @type {HTMLElement | null} */
  const prediction = target.closest(".labkit-prediction");
  if (!prediction?.querySelector(".run:not([open])")) return;

  playBeforeAnswer(prediction);
  for (const fold of prediction.querySelectorAll(".run, .explanation")) {
    fold.setAttribute("open", "");
  }
  requestAnimationFrame(() => prediction.scrollIntoView({ block: "nearest" }));
}
