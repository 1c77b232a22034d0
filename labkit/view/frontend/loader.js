/* Starts the player of a saved page, whose style sheet and script are compressed. */
import { unpackElement } from "./unpack.js";

async function loadPlayer() {
  const [css, code] = /** @type {[string, string]} */ (await unpackElement("labkit-player"));

  const style = document.createElement("style");
  style.textContent = css;
  document.head.append(style);

  const script = document.createElement("script");
  script.type = "module";
  script.textContent = code;
  document.head.append(script);
}

loadPlayer();
