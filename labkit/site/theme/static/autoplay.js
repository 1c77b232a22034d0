/* Plays this page's replay in a loop, until the reader takes over or prefers reduced motion. */

const PAUSE_MILLISECONDS = 2500; /* how long the last frame stays before the replay starts again */
const POLL_MILLISECONDS = 50;

let lastPlayingTime = -PAUSE_MILLISECONDS;
const timer = setInterval(() => {
  const button = document.querySelector(".lk-play");
  if (!(button instanceof HTMLElement)) return;
  const isPlaying = button.getAttribute("aria-label") === "Pause";
  if (isPlaying) {
    lastPlayingTime = performance.now();
  } else if (performance.now() - lastPlayingTime >= PAUSE_MILLISECONDS) {
    lastPlayingTime = performance.now();
    button.click();
  }
}, POLL_MILLISECONDS);

const stopAutoplay = () => clearInterval(timer);
addEventListener("pointerdown", stopAutoplay);
addEventListener("keydown", stopAutoplay);
if (matchMedia("(prefers-reduced-motion: reduce)").matches) stopAutoplay();
