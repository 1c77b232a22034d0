/* A small dialog above the player, for the key help or the moves as Python. */
import { button, focusedElement, html, setText } from "./dom.js";

/** @import { Child } from "../types.d.ts" */

/** @type {WeakMap<Element, HTMLElement | null>} What had the focus before each popover opened. */
const previousFocus = new WeakMap();

/**
 * Open a popover in place of any other. If one with the same name is open, only close it.
 * @param {HTMLElement} root The player's root element.
 * @param {{name: string, title: string, content: Child}} options
 */
export function togglePopover(root, { name, title, content }) {
  const openName = root.querySelector(".lk-popover")?.getAttribute("data-name");
  closePopover(root);
  if (openName === name) return;

  const popover = html(
    "div",
    { class: "lk-popover", role: "dialog", "aria-label": title, tabindex: -1, "data-name": name },
    html("header", {}, html("b", {}, title), closeButton(() => closePopover(root))),
    content,
  );
  previousFocus.set(popover, focusedElement(root));
  root.append(popover);

  /** @type {HTMLElement | null} */
  const firstControl = popover.querySelector(".lk-first");
  (firstControl ?? popover).focus({ preventScroll: true });
}

/**
 * Close the popover. If it has the focus, give that back to the element that had it before.
 * @param {HTMLElement} root
 * @returns {boolean} Whether one was open.
 */
export function closePopover(root) {
  const popover = root.querySelector(".lk-popover");
  if (!popover) return false;
  const hadFocus = popover.contains(focusedElement(root));
  popover.remove();
  if (hadFocus) previousFocus.get(popover)?.focus({ preventScroll: true });
  return true;
}

/**
 * Create the button that closes a popover or the inspector.
 * @param {() => void} onclick
 */
export function closeButton(onclick) {
  return button({ icon: "close", title: "Close (Esc)", kind: "lk-tiny lk-close", onclick });
}

/**
 * Create a block of code with a button that copies it. Where the clipboard is not available, as in
 * a sandboxed frame, the button selects the code instead.
 * @param {string} code
 */
export function copyableCode(code) {
  const block = html("pre", { class: "lk-code", tabindex: 0, "aria-label": "Python" }, code);
  const copyButton = button({ icon: "copy", text: "Copy", kind: "lk-first", onclick: copy });

  async function copy() {
    try {
      await navigator.clipboard.writeText(code);
      setText(copyButton.lastChild, "Copied");
    } catch {
      getSelection()?.selectAllChildren(block);
      setText(copyButton.lastChild, "Selected: press Ctrl+C");
    }
  }

  return [block, html("div", { class: "lk-row" }, copyButton)];
}
