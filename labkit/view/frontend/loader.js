/* Starts the player of a saved page, which carries its style sheet and script in compressed form. */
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
