/* Brings the learner's work up to date when the site has a new handout. The page awaits `outcome`
 * before it starts JupyterLab, so no notebook is open while it changes. */
import { changeStorage, foldersOf, LITE_URL, STORED_HANDOUT, storedFiles } from "./storage.js";
/** @import { Bytes, Files } from "./storage.js" */

/** @typedef {{written: Record<string, Bytes>, removed: string[], outdated: string[], news: string[]}} Update see browser/updating.py */
/** @typedef {{title: string, lines: string[]}} Notice */

/* Each tab shares this lock while it is open, and an update needs it alone. Otherwise another tab
 * could save a notebook's old text over the updated one. */
const TABS_LOCK = `labkit tabs - ${LITE_URL.pathname}`;
/* After a reload, the previous page may hold the lock for a moment. */
const LOCK_MILLISECONDS = 3000;

/** Downloads a file of the site, bypassing an outdated cache. @param {string} path */
async function download(path) {
  const response = await fetch(new URL(path, LITE_URL), { cache: "no-cache" });
  if (!response.ok) throw new Error(`${path} could not be downloaded (status ${response.status})`);
  return new Uint8Array(await response.arrayBuffer());
}

export function downloadHandout() {
  return download("handout.zip");
}

/** Whether work was done in another handout than the site has now. @param {Files} work */
export async function isOutdated(work) {
  if (!work.has(STORED_HANDOUT)) return false;
  const ownDigest = await crypto.subtle.digest("SHA-256", work.get(STORED_HANDOUT));
  const siteDigest = await download("handout.digest");
  return new Uint8Array(ownDigest).some((byte, index) => byte !== siteDigest[index]);
}

/** @param {Files} work @returns {Promise<Update>} */
export async function planUpdate(work) {
  const handout = await downloadHandout();
  const worker = new Worker(new URL("update-worker.js", import.meta.url), { type: "module" });
  const { update, problem } = await new Promise((resolve) => {
    worker.onmessage = (event) => resolve(event.data);
    worker.onerror = () => resolve({ problem: "Python could not be started" });
    worker.postMessage({ work, handout });
  });
  worker.terminate();
  if (!update) throw new Error(problem);
  return update;
}

/** Replaces the cached copies of these files and of their folders' listings. @param {string[]} paths */
async function refreshCache(paths) {
  const folders = new Set(paths.flatMap(foldersOf));
  const listings = [...folders].map((folder) => `api/contents/${folder}/all.json`);
  const files = paths.map((path) => `files/${path}`);
  /* Those that have been removed fail, which clears them from the cache too. */
  await Promise.allSettled(["api/contents/all.json", ...listings, ...files].map(download));
}

async function updateStorage() {
  const status = document.querySelector("#labkit-waiting");
  status?.firstChild.replaceWith("The site has changed, so this start takes a little longer.");
  const { written, removed, outdated, news } = await planUpdate(await storedFiles());
  await refreshCache(outdated);
  await changeStorage(new Map(Object.entries(written)), removed);
  return news;
}

/** @returns {Promise<Notice | null>} */
async function updateIfOutdated() {
  try {
    if (!await isOutdated(await storedFiles())) return null;
    const signal = AbortSignal.timeout(LOCK_MILLISECONDS);
    const lines = await navigator.locks.request(TABS_LOCK, { signal }, updateStorage);
    return lines.length ? { title: "The course has been updated", lines } : null;
  } catch (error) {
    if (error.name === "TimeoutError") {
      const advice = "To update your notebooks, close the course's other tabs and reload this one.";
      return { title: "The course has changed", lines: [advice] };
    }
    const advice = "Your work is as it was. Reload this page to try again.";
    return { title: "Your notebooks were not updated", lines: [error.message, advice] };
  }
}

/** Resolves once this tab has its share of the lock, which it keeps until it is closed. */
function joinOpenTabs() {
  if (!navigator.locks) return; /* A page that is served without HTTPS has no locks. */
  return new Promise((resolve) => {
    navigator.locks.request(TABS_LOCK, { mode: "shared" }, () => {
      resolve(undefined);
      return new Promise(() => {});
    });
  });
}

export const outcome = updateIfOutdated().finally(joinOpenTabs);
