/*
 * Remembers whether the reader advances captions by clicking. A replay's sandboxed iframe may not
 * store anything, so it asks the page around it to do that (see host.js).
 */

const STORAGE_KEY = "labkit.advancesByClick";

/** @returns {boolean | null} Null if nothing is stored, or if the page may not store anything. */
export function storedPreference() {
  try {
    return JSON.parse(localStorage.getItem(STORAGE_KEY));
  } catch {
    return null;
  }
}

/** @param {boolean} advancesByClick */
export function storePreference(advancesByClick) {
  try {
    localStorage.setItem(STORAGE_KEY, JSON.stringify(advancesByClick));
  } catch {
    globalThis.parent.postMessage({ labkit: "store-preference", advancesByClick }, "*");
  }
}

/**
 * Prepare to look up the reader's choice, which may have been made in another animation.
 * @param {(advancesByClick: boolean) => void} onfound Called if `recall` finds one.
 * @returns {{recall: () => void, dispose: () => void}}
 */
export function watchPreference(onfound) {
  /** @param {MessageEvent} event */
  const listener = ({ data, source }) => {
    if (source === globalThis.parent && data?.labkit === "preference") {
      onfound(data.advancesByClick);
    }
  };
  globalThis.addEventListener("message", listener);
  return {
    recall() {
      const advancesByClick = storedPreference();
      if (advancesByClick !== null) onfound(advancesByClick);
      else globalThis.parent.postMessage({ labkit: "recall-preference" }, "*");
    },
    dispose: () => globalThis.removeEventListener("message", listener),
  };
}
