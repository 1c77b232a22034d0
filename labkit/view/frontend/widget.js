/* The live view: plays what it has, and asks the kernel for more when the cursor nears the horizon. */
import { html } from "./dom.js";
import { Session } from "./session.js";

/** Hides a saved recording of this very run that stands elsewhere on the page. @param {string} run @returns
 * {() => void} */
function foldRecordings(run) {
  const listen = (event) => {
    if (event.data?.labkit !== "replay" || event.data.run !== run) return;
    for (const frame of document.querySelectorAll("iframe")) {
      if (frame.contentWindow === event.source) {
        frame.closest(".labkit-replay")?.setAttribute("hidden", "");
      }
    }
  };
  globalThis.addEventListener("message", listen);
  return () => globalThis.removeEventListener("message", listen);
}

export default {
  /** The view stands in a shadow root: the host's rules for tables, lists and headings must not reach it. */
  render({ model, el }) {
    const host = html("div", {
      class: "labkit-host labkit-live",
      "data-lm-suppress-shortcuts": "true",
    });
    const root = html("div", { class: "labkit-view" });
    host.attachShadow({ mode: "open" }).append(html("style", {}, model.get("_css")), root);
    el.append(host);
    const session = new Session(model, root);
    const unfold = foldRecordings(session.header.run);
    return () => {
      unfold();
      session.close();
      host.remove();
    };
  },
};
