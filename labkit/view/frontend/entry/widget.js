/* The entry point of the live view, an anywidget. Its Python side is labkit/view/live.py. */
import { ChallengeSession } from "../live/challenge.js";
import { html } from "../base/dom.js";
import { joinNotebook } from "../base/notebook.js";
import { Session } from "../live/session.js";
import { SteeredSession } from "../live/steering.js";

/** @import { LiveModel } from "../types.d.ts" */

/**
 * Hide the recordings of this live view, which announce themselves when they load (see replay.js).
 * @param {string} viewId
 * @returns {() => void} A function that stops listening for them.
 */
function hideOwnRecordings(viewId) {
  /** @param {MessageEvent} event */
  const listener = ({ data, source }) => {
    if (data?.labkit !== "replay" || data.run !== viewId) return;
    for (const iframe of document.querySelectorAll("iframe")) {
      if (iframe.contentWindow === source) {
        iframe.closest(".labkit-replay")?.setAttribute("hidden", "");
      }
    }
  };
  globalThis.addEventListener("message", listener);
  // VS Code may render a widget long after its recording has loaded.
  document.querySelector(`.labkit-replay[data-live="${viewId}"]`)?.setAttribute("hidden", "");
  return () => globalThis.removeEventListener("message", listener);
}

/**
 * @param {LiveModel} model
 * @param {HTMLElement} root
 */
function createSession(model, root) {
  const header = model.get("header");
  if (header.is_challenge) return new ChallengeSession(model, root);
  if (header.steered) return new SteeredSession(model, root);
  return new Session(model, root);
}

export default {
  /**
   * @param {{model: LiveModel, el: HTMLElement}} widget
   * @returns {() => void} A function that removes the view.
   */
  render({ model, el }) {
    // A shadow root keeps out the notebook's styles for tables, lists and headings.
    const host = html("div", { class: "labkit-host labkit-live" });
    const root = html("div", { class: "labkit-view" });
    host.attachShadow({ mode: "open" }).append(html("style", {}, model.get("_css")), root);
    el.append(host);
    joinNotebook(host);

    const session = createSession(model, root);
    const stopHidingRecordings = hideOwnRecordings(session.header.run);
    return () => {
      stopHidingRecordings();
      session.close();
      host.remove();
    };
  },
};
