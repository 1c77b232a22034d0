/* Exports and imports the learner's work as one zip file. The work is what the browser stores:
 * every file that differs from the site's. */
import { unzip, zip } from "./zip.js";

/** @typedef {any} JupyterApp JupyterLab's application object, whose types are not installed. */
/** @typedef {{path: string, type: string, format: string, content: any}} FileModel a file in Jupyter's contents API */

/** @template T @param {IDBRequest<T>} request @returns {Promise<T>} */
function resultOf(request) {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

/** @param {JupyterApp} app */
function openDocuments(app) {
  return [...app.shell.widgets("main")].map((widget) => widget.context).filter(Boolean);
}

/** The files in JupyterLite's storage. @returns {Promise<FileModel[]>} */
async function storedFiles() {
  const { baseUrl } = JSON.parse(document.getElementById("jupyter-config-data").textContent);
  const name = `JupyterLite Storage - ${baseUrl}`;
  const databases = await indexedDB.databases();
  if (!databases.some((database) => database.name === name)) return [];

  const database = await resultOf(indexedDB.open(name));
  try {
    if (!database.objectStoreNames.contains("files")) return [];
    const models = await resultOf(database.transaction("files").objectStore("files").getAll());
    return models.filter((model) => model.type !== "directory");
  } finally {
    database.close();
  }
}

/** @param {FileModel} model */
function toBytes({ format, content }) {
  if (format === "base64") {
    return Uint8Array.from(atob(content), (letter) => letter.charCodeAt(0));
  }
  const text = format === "json" ? JSON.stringify(content, null, 1) : content;
  return new TextEncoder().encode(text);
}

/** @param {string} path @param {Uint8Array} bytes @returns {FileModel} */
function toModel(path, bytes) {
  if (path.split("/").some((part) => ["", ".", ".."].includes(part))) {
    throw new Error(`${path} is outside the course`);
  }
  const decode = () => new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  if (path.endsWith(".ipynb")) {
    return { path, type: "notebook", format: "json", content: JSON.parse(decode()) };
  }
  try {
    return { path, type: "file", format: "text", content: decode() };
  } catch {
    const content = btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
    return { path, type: "file", format: "base64", content };
  }
}

/** Saves the open documents, and downloads all work. @param {JupyterApp} app */
export async function exportWork(app) {
  const unsavedDocuments = openDocuments(app).filter((context) => context.model.dirty);
  await Promise.all(unsavedDocuments.map((context) => context.save()));

  const models = await storedFiles();
  if (!models.length) throw new Error("you have not changed anything yet");
  const files = new Map(models.map((model) => [model.path, toBytes(model)]));

  const link = document.createElement("a");
  link.href = URL.createObjectURL(zip(files));
  link.download = `labkit-work-${new Date().toISOString().slice(0, 10)}.zip`;
  link.click();
}

/** Creates the folders that a file is in. @param {JupyterApp} app @param {string} path */
async function createFolders(app, path) {
  const { contents } = app.serviceManager;
  const parts = path.split("/");
  for (let depth = 1; depth < parts.length; depth += 1) {
    const folder = parts.slice(0, depth).join("/");
    try {
      await contents.get(folder, { content: false });
    } catch {
      await contents.save(folder, { type: "directory", format: "json" });
    }
  }
}

/**
 * Adds the files of an export, after asking. Nothing is written unless all of it can be read.
 * @param {JupyterApp} app @param {File} file
 * @returns {Promise<number>} how many files were written
 */
export async function importWork(app, file) {
  const files = await unzip(file);
  const models = [...files].map(([path, bytes]) => toModel(path, bytes));
  const question =
    `Import ${models.length} files from ${file.name}? They replace your files of the same names.`;
  if (!confirm(question)) return 0;

  for (const model of models) {
    await createFolders(app, model.path);
    await app.serviceManager.contents.save(model.path, model);
    const outdatedDocuments = openDocuments(app).filter((context) => context.path === model.path);
    await Promise.all(outdatedDocuments.map((context) => context.revert()));
  }
  return models.length;
}
