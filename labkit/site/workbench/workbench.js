/* Additions to JupyterLite's page: an animation while Python loads, export and import, and links to the book. */
import { exportWork, importWork } from "./work.js";

const BOOK = new URL("../../", import.meta.url).href;

/** @param {string} tag @param {object} properties @param {...(Node | string)} children @returns {any} */
function element(tag, properties, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children);
  return made;
}

/** @param {() => any} condition @returns {Promise<any>} its first true value */
async function until(condition) {
  while (!condition()) await new Promise((resolve) => setTimeout(resolve, 100));
  return condition();
}

function showWaiting() {
  const text = "Python is starting in your browser. The first visit downloads about 14 MB.";
  const panel = element(
    "aside",
    { id: "labkit-waiting" },
    element(
      "p",
      { role: "status" },
      text,
      element("button", { onclick: () => panel.remove() }, "Hide"),
    ),
    element("iframe", {
      src: `${BOOK}_media/film.html`,
      title: "Meanwhile: five Raft servers elect a leader",
    }),
  );
  document.body.append(panel);
  return panel;
}

/** @param {any} app */
function addButtons(app) {
  const notify = (message, type) =>
    app.commands.execute("apputils:notify", { message, type, options: { autoClose: 8000 } });
  const chooser = element("input", { type: "file", accept: ".zip", hidden: true });
  chooser.onchange = async () => {
    const [file] = chooser.files;
    try {
      const count = await importWork(app, file);
      if (count) notify(`Imported ${count} files.`, "success");
    } catch (error) {
      notify(
        `${file.name} was not imported: ${error.message}. Choose a file from Export work.`,
        "error",
      );
    }
    chooser.value = "";
  };
  const save = () =>
    exportWork(app).catch((error) => notify(`Nothing was exported: ${error.message}.`, "error"));
  document.getElementById("jp-top-panel").append(element(
    "nav",
    { id: "labkit-buttons" },
    element("a", { href: `${BOOK}notebooks/index.html`, target: "_blank" }, "Book"),
    element(
      "button",
      { onclick: save, title: "Download your notebooks and progress as one file" },
      "Export work",
    ),
    element(
      "button",
      { onclick: () => chooser.click(), title: "Continue from an exported file" },
      "Import work",
    ),
    chooser,
  ));
}

/** Opens a link to a guide in the book, where JupyterLite would show its source. @param {MouseEvent} event */
function openGuide(event) {
  const link = event.target instanceof Element ? event.target.closest("a") : null;
  const guide = /^(?:lite\/files\/)(.*)\.md(?:\?[^#]*)?(#.*)?$/.exec(
    link?.href.replace(BOOK, "") ?? "",
  );
  if (!guide) return;
  event.preventDefault();
  event.stopPropagation();
  open(`${BOOK}${guide[1]}.html${guide[2] ?? ""}`, "labkit-book");
}

const waiting = showWaiting();
addEventListener("click", openGuide, true);
const app = await until(() => Reflect.get(globalThis, "jupyterapp"));
await app.restored;
addButtons(app);
navigator.storage?.persist?.(); /* or the browser may delete the work when its disk is full */
if (new URL(location.href).searchParams.has("path")) {
  await until(() => app.shell.currentWidget?.sessionContext?.session?.kernel?.status === "idle");
}
waiting.remove();
