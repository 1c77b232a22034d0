/* Starts the player of a saved page, whose style sheet and script are compressed. */
import { unpack } from "../base/unpack.js";

/**
 * Ask the notebook's page for the player that its replays share (see host.js).
 * @returns {Promise<string>}
 */
function borrowPlayer() {
  return new Promise((resolve) => {
    globalThis.addEventListener("message", ({ source, data }) => {
      if (source === globalThis.parent && data?.labkit === "player") resolve(data.player);
    });
    globalThis.parent.postMessage({ labkit: "needs-player" }, "*");
  });
}

async function loadPlayer() {
  const packed = document.getElementById("labkit-player").textContent || await borrowPlayer();
  const [css, code] = /** @type {[string, string]} */ (await unpack(packed));

  const style = document.createElement("style");
  style.textContent = css;
  document.head.append(style);

  const script = document.createElement("script");
  script.type = "module";
  script.textContent = code;
  document.head.append(script);
}

loadPlayer();
