/* Shows an element on the whole screen, magnified like a slide. Style it with `:fullscreen`. */
import { button } from "./dom.js";

/**
 * The element is laid out at about this size in pixels, and magnified to fill the screen. Whatever
 * fits a notebook on a laptop then fits, and a projector with 1080 lines doubles every text.
 */
const SLIDE = { width: 960, height: 540 };
/** The reader of a debugger wants more code from a full screen, rather than larger code. */
const DEBUGGER_SLIDE = { width: 1366, height: 768 };

/**
 * Create the button for an element. It is hidden where the host allows no full screen.
 * @param {HTMLElement} element
 */
export function fullScreenButton(element) {
  const toggleButton = button({
    icon: "expand",
    title: "Full screen (F)",
    label: "Full screen",
    kind: "lk-tool lk-full-screen",
    onclick: () => toggleFullScreen(element),
  });
  toggleButton.hidden = !document.fullscreenEnabled;
  return toggleButton;
}

/**
 * Return whether an element fills the screen, or is about to.
 * @param {HTMLElement} element
 */
export function isFullScreen(element) {
  return element.hasAttribute("data-full-screen");
}

/**
 * Enter or leave the full screen. The browser also leaves it on Esc.
 * @param {HTMLElement} element The element to show, which must be focusable, and have a background.
 */
export async function toggleFullScreen(element) {
  if (!document.fullscreenEnabled) return;
  if (isFullScreen(element)) {
    if (document.fullscreenElement) await document.exitFullscreen();
    return;
  }

  // Without this, the page would close the gap, and lose the reader's place.
  const placeholder = document.createElement("div");
  placeholder.style.height = `${element.offsetHeight}px`;
  const slide = element.querySelector(".lk-debugger") ? DEBUGGER_SLIDE : SLIDE;
  const slideHeight = Math.max(slide.height, element.offsetHeight);
  const magnify = () => {
    const zoom = Math.min(innerWidth / slide.width, innerHeight / slideHeight);
    element.style.zoom = String(Math.max(1, zoom));
  };

  element.toggleAttribute("data-full-screen", true);
  try {
    await element.requestFullscreen();
    element.after(placeholder);
    globalThis.addEventListener("resize", magnify);
    magnify();
    // On the button, Space would leave the full screen again.
    element.focus({ preventScroll: true });
    while (element.matches(":fullscreen")) await nextFullScreenChange();
  } finally {
    globalThis.removeEventListener("resize", magnify);
    element.style.zoom = "";
    element.toggleAttribute("data-full-screen", false);
    placeholder.remove();
  }
}

function nextFullScreenChange() {
  return new Promise((resolve) => {
    document.addEventListener("fullscreenchange", resolve, { once: true });
  });
}
