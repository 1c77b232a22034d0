/*
 * Keeps the keys that run a cell and save the notebook working while an output has the focus.
 *
 * JupyterLab takes either all of its shortcuts from an element or none, and sees no key in an
 * iframe. A view needs the single letters for itself, so it refuses all of them, and these few are
 * pressed again on its cell. Esc gives the focus back to the cell, and with it all the other keys.
 */

/**
 * JupyterLab identifies a key by its `keyCode`, whatever the keyboard's alphabet.
 * @typedef {Pick<KeyboardEvent, "keyCode" | "shiftKey" | "ctrlKey" | "metaKey">} Keystroke
 */

const ENTER_CODE = 13;
const S_CODE = 83;

/** Several bundles have this module. This property says that one of them listens to the page. */
const INSTALLED = "labkitPassesKeys";

/**
 * Return whether a keystroke runs a cell or saves the notebook.
 * @param {Keystroke & {altKey?: boolean}} keystroke
 */
export function isNotebookKey({ keyCode, shiftKey, ctrlKey, metaKey, altKey }) {
  if (altKey) return false;
  const hasCommandKey = ctrlKey || metaKey;
  if (keyCode === ENTER_CODE) return shiftKey !== hasCommandKey;
  return keyCode === S_CODE && hasCommandKey && !shiftKey;
}

/**
 * @param {Keystroke} event
 * @returns {Keystroke}
 */
export function keystrokeOf({ keyCode, shiftKey, ctrlKey, metaKey }) {
  return { keyCode, shiftKey, ctrlKey, metaKey };
}

/**
 * Press one of the notebook's keys on a cell. Saving leaves the focus where it is.
 * @param {HTMLElement} cell
 * @param {Keystroke} keystroke
 */
export async function pressOnCell(cell, keystroke) {
  if (keystroke.keyCode === ENTER_CODE) {
    // JupyterLab runs the cell that has the focus, which none can get behind a full screen.
    if (document.fullscreenElement) await document.exitFullscreen();
    cell.focus({ preventScroll: true });
  }
  cell.dispatchEvent(new KeyboardEvent("keydown", { ...keystrokeOf(keystroke), bubbles: true }));
}

/** Pass the notebook's keys on from every output of labkit on this page, from now on. */
export function passNotebookKeys() {
  if (Reflect.has(globalThis, INSTALLED)) return;
  Reflect.set(globalThis, INSTALLED, true);

  /** @type {HTMLElement | undefined} */
  let lastUsedCell;
  /** @param {Event} event */
  const rememberCell = (event) => {
    lastUsedCell = cellOfOutput(event);
  };
  globalThis.addEventListener("pointerdown", rememberCell, { capture: true });
  globalThis.addEventListener("focusin", rememberCell, { capture: true });

  globalThis.addEventListener("keydown", (event) => {
    // When a focused button is removed or disabled, the keys go to the page's body.
    const cell = event.target === document.body ? lastUsedCell : cellOfOutput(event);
    if (!cell?.isConnected || !isNotebookKey(event)) return;
    event.preventDefault();
    event.stopPropagation();
    pressOnCell(cell, event);
  }, { capture: true });
  globalThis.addEventListener("keydown", (event) => {
    if (isLeavingKey(event)) cellOfOutput(event)?.focus({ preventScroll: true });
  });
}

/**
 * Return whether a key press is an Esc for which the output itself has had no use.
 * @param {KeyboardEvent} event
 */
export function isLeavingKey({ key, defaultPrevented }) {
  return key === "Escape" && !defaultPrevented && !document.fullscreenElement;
}

/**
 * Return the cell in which an event happened, if that was in an output of labkit.
 * @param {Event} event
 * @returns {HTMLElement | undefined}
 */
function cellOfOutput({ target }) {
  if (!(target instanceof Element)) return undefined;
  return target.closest(".jp-OutputArea [class*=labkit-]")?.closest(".jp-Cell");
}
