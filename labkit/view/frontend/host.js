/*
 * Runs in the page that embeds a replay, and gives the replay's iframe the height of its content.
 * Its Python side is labkit/view/replay.py. Where the page runs no scripts, an estimate remains.
 * It also keeps the reader's preference for the iframes, which may not store anything.
 */
import { storedPreference, storePreference } from "./preference.js";

/** A replay cannot push the rest of its page further away than this, in pixels. */
const MAX_HEIGHT = 4000;

/** Every replay brings this script along. This property says that the page has run it. */
const INSTALLED = "labkitFitsReplays";

/** @param {MessageEvent} event */
function fitFrame({ data, source }) {
  if (data?.labkit !== "height" || !(data.pixels > 0)) return;
  for (const iframe of document.querySelectorAll("iframe")) {
    if (iframe.contentWindow !== source) continue;
    // The last digit must be 0, because the style sheet uses it for the theme (see replay.js).
    const pixels = Math.ceil(Math.min(data.pixels, MAX_HEIGHT) / 10) * 10;
    /** @type {HTMLElement | null} */
    const holder = iframe.closest(".labkit-hold");
    holder?.style.setProperty("--measured", `${pixels}px`);
  }
}

/** @param {MessageEvent} event */
function keepPreference({ data, source }) {
  // If this page may not store anything either, it would otherwise ask itself for ever.
  if (source === globalThis.self) return;
  if (data?.labkit === "store-preference") storePreference(data.advancesByClick === true);
  if (data?.labkit !== "recall-preference") return;
  const advancesByClick = storedPreference();
  if (advancesByClick === null) return;
  source?.postMessage({ labkit: "preference", advancesByClick }, { targetOrigin: "*" });
}

if (!Reflect.has(globalThis, INSTALLED)) {
  Reflect.set(globalThis, INSTALLED, true);
  globalThis.addEventListener("message", fitFrame);
  globalThis.addEventListener("message", keepPreference);
}
