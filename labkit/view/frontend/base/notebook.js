/* What every widget does to behave well in a notebook. */
import { passNotebookKeys } from "./notebook_keys.js";
import { bringIntoView } from "./scrolling.js";

/**
 * Bring a new widget into view, and give it all keys but those that run its cell or save.
 * @param {HTMLElement} root
 */
export function joinNotebook(root) {
  root.setAttribute("data-lm-suppress-shortcuts", "true");
  passNotebookKeys();
  bringIntoView(root);
}
