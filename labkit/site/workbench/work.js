/* Exports and imports the learner's work as one zip file. The work is what the browser stores:
 * every file that differs from the site's. */
import { changeStorage, STORED_HANDOUT, storedFiles } from "./storage.js";
import { downloadHandout, isOutdated, planUpdate } from "./update.js";
/** @import { Files } from "./storage.js" */

/** @typedef {any} JupyterApp JupyterLab's application object, whose types are not installed. */

/** The library zip.js, which lite.py adds to the page. */
const zipLibrary = /** @type {any} */ (globalThis).zip;

/** @param {Files} files @returns {Promise<Blob>} */
async function zip(files) {
  const target = new zipLibrary.BlobWriter("application/zip");
  const writer = new zipLibrary.ZipWriter(target, { useWebWorkers: false });
  for (const [path, bytes] of files) {
    await writer.add(path, new zipLibrary.Uint8ArrayReader(bytes));
  }
  return writer.close();
}

/** Throws if the zip file is damaged. @param {Blob} blob @returns {Promise<Files>} */
async function unzip(blob) {
  const source = new zipLibrary.BlobReader(blob);
  const reader = new zipLibrary.ZipReader(source, {
    useWebWorkers: false,
    checkCrc32: true,
    filenameEncoding: "utf-8", /* macOS does not declare it. */
  });
  const files = new Map();
  for (const entry of await reader.getEntries()) {
    if (entry.directory) continue;
    files.set(entry.filename, await entry.getData(new zipLibrary.Uint8ArrayWriter()));
  }
  return files;
}

/** @param {JupyterApp} app */
function openDocuments(app) {
  return [...app.shell.widgets("main")].map((widget) => widget.context).filter(Boolean);
}

/**
 * Makes each save of a document wait for the one before it. JupyterLab lets them overlap, as on a
 * slow machine while Python starts. It then takes the first for a change by another program, and
 * its button "Overwrite" stores an older state.
 * @param {JupyterApp} app
 */
export function saveInTurn(app) {
  const orderedDocuments = new WeakSet();
  const orderSaves = () => {
    for (const context of openDocuments(app)) {
      if (orderedDocuments.has(context)) continue;
      orderedDocuments.add(context);
      const save = context.save.bind(context);
      let lastSave = Promise.resolve();
      context.save = () => lastSave = lastSave.then(save, save);
    }
  };
  orderSaves();
  app.shell.layoutModified.connect(orderSaves);
}

/** @param {any[]} contexts The contexts of some documents in JupyterLab. */
function saveChanged(contexts) {
  const changed = contexts.filter((context) => context.model.dirty);
  return Promise.all(changed.map((context) => context.save()));
}

/** On the first visit, stores the handout that later updates start from. @param {JupyterApp} app */
export async function keepHandout(app) {
  await app.serviceManager.contents.get(""); /* This makes JupyterLite create its storage. */
  const files = await storedFiles();
  if (files.has(STORED_HANDOUT)) return;
  await changeStorage(new Map([[STORED_HANDOUT, await downloadHandout()]]));
}

/** Counts files, except those that only updates need. @param {Files} files */
function countWork(files) {
  return [...files.keys()].filter((path) => !path.startsWith(".labkit/")).length;
}

/** Saves the open documents, and downloads all work. @param {JupyterApp} app */
export async function exportWork(app) {
  await saveChanged(openDocuments(app));

  const files = await storedFiles();
  if (!countWork(files)) throw new Error("you have not changed anything yet");

  const link = document.createElement("a");
  link.href = URL.createObjectURL(await zip(files));
  link.download = `labkit-work-${new Date().toISOString().slice(0, 10)}.zip`;
  link.click();
}

/**
 * Adds the files of an export, after asking. Nothing is written unless all of it can be read.
 * Work from an earlier version of the site is updated first.
 * @param {JupyterApp} app @param {File} file
 * @returns {Promise<{fileCount: number, news: string[]}>} what was imported, and what was updated
 */
export async function importWork(app, file) {
  const files = await unzip(file);
  const fileCount = countWork(files);
  const question = fileCount === 1
    ? `Import 1 file from ${file.name}? It replaces your file of the same name.`
    : `Import ${fileCount} files from ${file.name}? They replace your files of the same names.`;
  if (!confirm(question)) return { fileCount: 0, news: [] };

  const news = [];
  if (await isOutdated(files)) {
    const update = await planUpdate(files);
    for (const path of update.removed) files.delete(path);
    for (const [path, bytes] of Object.entries(update.written)) files.set(path, bytes);
    news.push(...update.news);
  }
  files.delete(STORED_HANDOUT); /* The work that is here already may still await its update. */
  const outdatedDocuments = openDocuments(app).filter((context) => files.has(context.path));
  await saveChanged(outdatedDocuments); /* A later autosave would undo the import. */
  await changeStorage(files);
  await Promise.all(outdatedDocuments.map((context) => context.revert()));
  await app.commands.execute("filebrowser:refresh");
  return { fileCount, news };
}
