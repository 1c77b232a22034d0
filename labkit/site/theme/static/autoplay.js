/* Plays this page's replay in a loop, until the reader takes over or prefers reduced motion. */

const PAUSE_MILLISECONDS = 2500; /* how long the last frame stays before the replay starts again */
const POLL_MILLISECONDS = 50;

let lastPlaying = -PAUSE_MILLISECONDS;
const timer = setInterval(() => {
  const button = document.querySelector(".lk-play");
  if (!(button instanceof HTMLElement)) return;
  const isPlaying = button.getAttribute("aria-label") === "Pause";
  if (isPlaying) {
    lastPlaying = performance.now();
  } else if (performance.now() - lastPlaying >= PAUSE_MILLISECONDS) {
    lastPlaying = performance.now();
    button.click();
  }
}, POLL_MILLISECONDS);

const stop = () => clearInterval(timer);
addEventListener("pointerdown", stop);
addEventListener("keydown", stop);
if (matchMedia("(prefers-reduced-motion: reduce)").matches) stop();
