/* The learner's work as one zip file: every file that differs from the site's, which is what the browser stores. */
import { unzip, zip } from "./zip.js";

/** @param {IDBRequest} request @returns {Promise<any>} */
function result(request) {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

/** The documents that are open in JupyterLab. @param {any} app */
function documents(app) {
  return [...app.shell.widgets("main")].map((widget) => widget.context).filter(Boolean);
}

/** The files in JupyterLite's storage, as models of Jupyter's contents API. @returns {Promise<any[]>} */
async function stored() {
  const { baseUrl } = JSON.parse(document.getElementById("jupyter-config-data").textContent);
  const name = `JupyterLite Storage - ${baseUrl}`;
  if (!(await indexedDB.databases()).some((database) => database.name === name)) return [];
  const database = await result(indexedDB.open(name));
  try {
    if (!database.objectStoreNames.contains("files")) return [];
    const models = await result(database.transaction("files").objectStore("files").getAll());
    return models.filter((model) => model.type !== "directory");
  } finally {
    database.close();
  }
}

/** Saves the open documents, and downloads all work. @param {any} app */
export async function exportWork(app) {
  await Promise.all(
    documents(app).filter((context) => context.model.dirty).map((context) => context.save()),
  );
  const files = new Map();
  for (const { path, format, content } of await stored()) {
    if (format === "base64") {
      files.set(
        path,
        Uint8Array.from(atob(content), (letter) => letter.charCodeAt(0)),
      );
    } else {files.set(
        path,
        new TextEncoder().encode(format === "json" ? JSON.stringify(content, null, 1) : content),
      );}
  }
  if (!files.size) throw new Error("you have not changed anything yet");
  const link = document.createElement("a");
  link.href = URL.createObjectURL(zip(files));
  link.download = `labkit-work-${new Date().toISOString().slice(0, 10)}.zip`;
  link.click();
}

/** A file as a model of the contents API. @param {string} path @param {Uint8Array} bytes */
function model(path, bytes) {
  if (path.split("/").some((part) => ["", ".", ".."].includes(part))) {
    throw new Error(`${path} is outside the course`);
  }
  const text = () => new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  if (path.endsWith(".ipynb")) {
    return { path, type: "notebook", format: "json", content: JSON.parse(text()) };
  }
  try {
    return { path, type: "file", format: "text", content: text() };
  } catch {
    const content = btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
    return { path, type: "file", format: "base64", content };
  }
}

/** Adds the files of an export, after asking. Nothing is written unless all of it can be read.
 * @param {any} app @param {File} file @returns {Promise<number>} how many files were written */
export async function importWork(app, file) {
  const models = [...await unzip(file)].map(([path, bytes]) => model(path, bytes));
  const question =
    `Import ${models.length} files from ${file.name}? They replace your files of the same names.`;
  if (!confirm(question)) return 0;
  const { contents } = app.serviceManager;
  for (const one of models) {
    const parts = one.path.split("/");
    for (let depth = 1; depth < parts.length; depth += 1) {
      const folder = parts.slice(0, depth).join("/");
      await contents.get(folder, { content: false }).catch(() =>
        contents.save(folder, { type: "directory", format: "json" })
      );
    }
    await contents.save(one.path, one);
    await Promise.all(
      documents(app).filter(({ path }) => path === one.path).map((context) => context.revert()),
    );
  }
  return models.length;
}
