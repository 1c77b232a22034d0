/* Plays the replay of this page again and again, until the reader takes over or prefers reduced motion. */

const REST = 2500; /* milliseconds for which the end stays */

let since = -REST;
const timer = setInterval(() => {
  const button = document.querySelector(".lk-play");
  if (!(button instanceof HTMLElement)) return;
  if (button.getAttribute("aria-label") === "Pause") since = performance.now();
  else if (performance.now() - since >= REST) {
    since = performance.now();
    button.click();
  }
}, 50);

const stop = () => clearInterval(timer);
addEventListener("pointerdown", stop);
addEventListener("keydown", stop);
if (matchMedia("(prefers-reduced-motion: reduce)").matches) stop();
