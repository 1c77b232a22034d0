/* Additions to JupyterLite's page: a notice while Python loads, export and import, the news of
 * an update, and links to the book. */
import { outcome } from "./update.js";
import { exportWork, importWork, keepHandout, saveInTurn } from "./work.js";
/** @import { JupyterApp } from "./work.js" */

const BOOK_URL = new URL("../../", import.meta.url).href;
const POLL_MILLISECONDS = 100;
/* This is long enough to read an error and its advice. */
const NOTIFICATION_MILLISECONDS = 8000;

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag @param {object} properties @param {...(Node | string)} children
 */
function createElement(tag, properties, ...children) {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children);
  return element;
}

/** Waits until a function returns a truthy value. @template T @param {() => T} condition */
async function waitFor(condition) {
  while (!condition()) await new Promise((resolve) => setTimeout(resolve, POLL_MILLISECONDS));
  return condition();
}

function showWaitingPanel() {
  const panel = createElement("div", { id: "labkit-waiting", role: "status" });
  const text = "Python is starting in your browser. The first visit downloads about 14 MB.";
  const hideButton = createElement("button", { onclick: () => panel.remove() }, "Hide");
  panel.append(text, hideButton);
  document.body.append(panel);
  return panel;
}

/** @param {JupyterApp} app @param {"success" | "error"} type @param {string} message */
function notify(app, type, message) {
  const options = { autoClose: NOTIFICATION_MILLISECONDS };
  app.commands.execute("apputils:notify", { message, type, options });
}

/** Shows lines of text until the learner closes them. @param {string} title @param {string[]} lines */
function showNotice(title, lines) {
  const dialog = createElement("dialog", { id: "labkit-notice", ariaLabel: title });
  dialog.onclose = () => dialog.remove();
  dialog.append(
    createElement("h2", {}, title),
    ...lines.map((line) => createElement("p", {}, line)),
    createElement("button", { onclick: () => dialog.close() }, "Continue"),
  );
  document.body.append(dialog);
  dialog.show(); /* A modal one would keep JupyterLab from activating the notebook that it opens. */
}

/** @param {JupyterApp} app */
async function onExport(app) {
  try {
    await exportWork(app);
  } catch (error) {
    notify(app, "error", `Nothing was exported: ${error.message}.`);
  }
}

/** @param {JupyterApp} app @param {HTMLInputElement} fileChooser */
async function onImport(app, fileChooser) {
  const [file] = fileChooser.files;
  try {
    const { fileCount, news } = await importWork(app, file);
    if (fileCount) {
      notify(app, "success", `Imported ${fileCount} file${fileCount === 1 ? "" : "s"}.`);
    }
    if (news.length) showNotice("The course has changed since that export", news);
  } catch (error) {
    const advice = "Choose a file from Export work.";
    notify(app, "error", `${file.name} was not imported: ${error.message}. ${advice}`);
  }
  fileChooser.value = ""; /* Otherwise, choosing the same file again would fire no event. */
}

/** @param {JupyterApp} app */
function addButtons(app) {
  const fileChooser = createElement("input", { type: "file", accept: ".zip", hidden: true });
  fileChooser.onchange = () => onImport(app, fileChooser);

  const bookLink = createElement(
    "a",
    { href: `${BOOK_URL}notebooks/index.html`, target: "_blank" },
    "Book",
  );
  const exportButton = createElement("button", {
    textContent: "Export work",
    title: "Download your notebooks and progress as one file",
    onclick: () => onExport(app),
  });
  const importButton = createElement("button", {
    textContent: "Import work",
    title: "Continue from an exported file",
    onclick: () => fileChooser.click(),
  });
  const buttons = createElement("nav", { id: "labkit-buttons" });
  buttons.append(bookLink, exportButton, importButton, fileChooser);
  document.getElementById("jp-top-panel").append(buttons);
}

/** Opens a link to a guide in the book, where JupyterLite would show its source. @param {MouseEvent} event */
function openGuide(event) {
  const link = event.target instanceof Element ? event.target.closest("a") : null;
  const address = link?.href.replace(BOOK_URL, "") ?? "";
  const guideMatch = /^lite\/files\/(?<path>.*)\.md(?:\?[^#]*)?(?<anchor>#.*)?$/.exec(address);
  if (!guideMatch) return;
  event.preventDefault();
  event.stopPropagation();
  const { path, anchor = "" } = guideMatch.groups;
  open(`${BOOK_URL}${path}.html${anchor}`, "labkit-book");
}

/* JupyterLite removes the path from the address once it has opened the notebook. */
const opensNotebook = new URL(location.href).searchParams.has("path");
const waitingPanel = showWaitingPanel();
addEventListener("click", openGuide, true);
const app = await waitFor(() => Reflect.get(globalThis, "jupyterapp"));
await app.restored;
saveInTurn(app);
addButtons(app);
const notice = await outcome;
if (notice) {
  waitingPanel.remove();
  showNotice(notice.title, notice.lines);
}
await keepHandout(app).catch((error) => {
  notify(app, "error", `Reload this page, or updates may miss your notebooks: ${error.message}.`);
});
/* Without this request, the browser may delete the learner's work when its disk is full. */
navigator.storage?.persist?.();
if (opensNotebook) {
  const isReady = () => app.shell.currentWidget?.sessionContext?.session?.kernel?.status === "idle";
  /* JupyterLite selects the notebook in its file browser, which takes a fifth of a laptop's screen. */
  await waitFor(() => document.querySelector(".jp-DirListing-item.jp-mod-selected") || isReady());
  app.shell.collapseLeft();
  await waitFor(isReady);
  /* It may have opened the file browser again after the selection. */
  app.shell.collapseLeft();
}
waitingPanel.remove();
