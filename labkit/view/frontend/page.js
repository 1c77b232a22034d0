/* Observes the surrounding page: its theme, an element's size, and whether it is on the screen. */
import { html } from "./dom.js";

/** @import { Palette } from "./types.d.ts" */

/** The style sheet defines a variable --lk-<name> for each of these. */
const COLOR_NAMES = [
  "text",
  "muted",
  "line",
  "panel",
  "bars",
  "blue",
  "green",
  "pink",
  "sky",
  "amber",
  "ink",
  "fault",
];

/**
 * Provide the theme's colours for drawing on a canvas, which cannot use CSS variables.
 * @param {HTMLElement} root
 * @param {() => void} onchange Called when the theme may have changed.
 * @returns {{palette: () => Palette, dispose: () => void}}
 */
export function watchTheme(root, onchange) {
  const probe = html("span", { hidden: true });
  root.append(probe);

  /** @param {string} name */
  const resolveColor = (name) => {
    probe.style.color = `var(--lk-${name})`;
    return getComputedStyle(probe).color;
  };

  /** @type {Palette | null} */
  let cachedPalette = null;
  const invalidatePalette = () => {
    cachedPalette = null;
    onchange();
  };

  // The theme comes from the system, from the host of a replay (replay.js), or from the notebook.
  const darkMode = matchMedia("(prefers-color-scheme: dark)");
  darkMode.addEventListener("change", invalidatePalette);
  root.addEventListener("themechange", invalidatePalette);
  const observer = new MutationObserver(invalidatePalette);
  observer.observe(document.body, {
    attributes: true,
    attributeFilter: ["data-jp-theme-light", "data-jp-theme-name", "class"],
  });

  return {
    palette() {
      cachedPalette ??= Object.fromEntries(COLOR_NAMES.map((name) => [name, resolveColor(name)]));
      return cachedPalette;
    },
    dispose() {
      darkMode.removeEventListener("change", invalidatePalette);
      observer.disconnect();
    },
  };
}

/**
 * Report when an element's size, rounded to pixels, changes. A width of zero is not reported.
 * @param {HTMLElement} element
 * @param {() => void} onchange
 * @returns {() => void} A function that stops watching.
 */
export function watchSize(element, onchange) {
  let previousSize = "";
  const observer = new ResizeObserver(([entry]) => {
    const { width, height } = entry.contentRect;
    const size = `${Math.round(width)} ${Math.round(height)}`;
    if (size !== previousSize && width > 0) {
      previousSize = size;
      onchange();
    }
  });
  observer.observe(element);
  return () => observer.disconnect();
}

/**
 * Report when an element enters or leaves the viewport.
 * @param {HTMLElement} element
 * @param {(isVisible: boolean) => void} onchange
 * @returns {() => void} A function that stops watching.
 */
export function watchVisibility(element, onchange) {
  const observer = new IntersectionObserver((entries) => onchange(entries.at(-1).isIntersecting));
  observer.observe(element);
  return () => observer.disconnect();
}

/** Return the canvas pixels per CSS pixel. It is at most 2, because larger canvases draw slowly. */
export function canvasScale() {
  return Math.min(2, globalThis.devicePixelRatio || 1);
}
