/* Helpers that create and update elements. */

/** @import { Attributes, Child } from "../types.d.ts" */

const SVG_NAMESPACE = "http://www.w3.org/2000/svg";

/**
 * Create an HTML element.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Attributes} [attributes]
 * @param {...Child} children
 * @returns {HTMLElementTagNameMap[Tag]}
 */
export function html(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  populateElement(element, attributes, children);
  return element;
}

/**
 * Create an SVG element.
 * @template {keyof SVGElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Attributes} [attributes]
 * @param {...Child} children
 * @returns {SVGElementTagNameMap[Tag]}
 */
export function svg(tag, attributes = {}, ...children) {
  const element = document.createElementNS(SVG_NAMESPACE, tag);
  populateElement(element, attributes, children);
  return element;
}

/**
 * Give a new element its attributes, event listeners and children.
 * @param {Element} element
 * @param {Attributes} attributes
 * @param {Child[]} children
 */
function populateElement(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (value == null || value === false) continue;
    if (name.startsWith("on")) {
      element.addEventListener(name.slice(2), /** @type {EventListener} */ (value));
    } else {
      element.setAttribute(name, value === true ? "" : String(value));
    }
  }

  // While such an element has the focus, JupyterLab must not treat keys as its own shortcuts.
  const isFocusable = "tabindex" in attributes || /^(button|select|input)$/i.test(element.tagName);
  if (isFocusable) element.setAttribute("data-lm-suppress-shortcuts", "true");

  element.append(...flattenChildren(children));
}

/**
 * Flatten nested lists of children, and drop the absent ones.
 * @param {unknown[]} children
 */
function flattenChildren(children) {
  const presentChildren = children.flat(Infinity).filter((child) =>
    child != null && child !== false
  );
  return /** @type {(Node | string)[]} */ (presentChildren);
}

/**
 * Replace the children of an element.
 * @param {Element} element
 * @param {...Child} children
 */
export function setChildren(element, ...children) {
  element.replaceChildren(...flattenChildren(children));
}

/**
 * Set an attribute unless it has this value already, which spares the browser needless work.
 * @param {Element} element
 * @param {string} name
 * @param {string | number | boolean} value
 */
export function setAttribute(element, name, value) {
  const text = String(value);
  if (element.getAttribute(name) !== text) element.setAttribute(name, text);
}

/**
 * Set the text of an element unless it has this text already.
 * @param {Node} element
 * @param {string} text
 */
export function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/**
 * Return the element that has the focus. Unlike `document.activeElement`, this works within a
 * shadow root.
 * @param {Node} neighbour Any node in the same document or shadow root.
 * @returns {HTMLElement | null}
 */
export function focusedElement(neighbour) {
  const root = neighbour.getRootNode();
  if (root instanceof ShadowRoot || root instanceof Document) {
    return /** @type {HTMLElement | null} */ (root.activeElement);
  }
  return null;
}

/** SVG paths in a square of 16 by 16. */
const ICON_PATHS = {
  back: "M10.5 3v10L4.5 8z M3 3h1.4v10H3z",
  forward: "M5.5 3v10l6-5z M11.6 3H13v10h-1.4z",
  next: "M8 3v10l5.5-5z M2.5 3v10L8 8z",
  live: "M8 4.2a3.8 3.8 0 1 0 0 7.6a3.8 3.8 0 1 0 0-7.6z",
  copy: "M5.5 1.5h7v9h-7z M3 4.5v9h7",
  split: "M8 1v14 M1.5 5h4v6h-4z M10.5 5h4v6h-4z",
  heal: "M8 2.5v11 M2.5 8h11",
  close: "M3.5 3.5l9 9 M12.5 3.5l-9 9",
  expand: "M2 6V2h4 M10 2h4v4 M14 10v4h-4 M6 14H2v-4",
  hint: "M6 10.2C6 8.6 4 8.2 4 5.5a4 4 0 0 1 8 0c0 2.7-2 3.1-2 4.7 M6 12.3h4 M6.8 14.6h2.4",
  again: "M2 8a6 6 0 1 0 1.9-4.4L2 5.4 M2 2v3.4h3.4",
  inspect: "M7 2a5 5 0 1 0 0 10A5 5 0 0 0 7 2z M10.6 10.6L14 14",
  won: "M8 1a7 7 0 1 0 0 14A7 7 0 0 0 8 1z M5.2 8.2l2 2 3.7-4",
  lost: "M8 1a7 7 0 1 0 0 14A7 7 0 0 0 8 1z M5.7 5.7l4.6 4.6 M10.3 5.7l-4.6 4.6",
};
const FILLED_ICONS = new Set(["back", "forward", "next", "live"]);

/** @typedef {keyof typeof ICON_PATHS} IconName */

/** @param {IconName} name */
export function icon(name) {
  const isOutline = !FILLED_ICONS.has(name);
  return svg(
    "svg",
    { class: "lk-icon", viewBox: "0 0 16 16", width: 14, height: 14, "aria-hidden": "true" },
    svg("path", {
      d: ICON_PATHS[name],
      fill: isOutline ? "none" : "currentColor",
      stroke: isOutline ? "currentColor" : "none",
      "stroke-width": 1.5,
      "stroke-linejoin": "round",
      "stroke-linecap": "round",
    }),
  );
}

/**
 * Create a button with an icon, a text, or both.
 * @param {object} options
 * @param {IconName} [options.icon]
 * @param {string} [options.text]
 * @param {string} [options.title] The tooltip.
 * @param {string} [options.label] The name for screen readers; by default the text or the title.
 * @param {string} [options.kind] Additional CSS classes.
 * @param {() => void} options.onclick
 */
export function button({ icon: iconName, text, title, label, kind = "", onclick }) {
  const ariaLabel = label ?? (text ? null : title);
  return html(
    "button",
    { type: "button", class: `lk-button ${kind}`, title, "aria-label": ariaLabel, onclick },
    iconName ? icon(iconName) : null,
    text ? html("span", {}, text) : null,
  );
}

/**
 * Create a link that wraps like the text around it, which a <button> cannot.
 * @param {Child} content
 * @param {string} title
 * @param {() => void} onclick
 */
export function jumpLink(content, title, onclick) {
  /** @param {KeyboardEvent} event */
  const onkeydown = (event) => event.key === "Enter" && onclick();
  const attributes = { class: "lk-jump", role: "link", tabindex: 0, title, onclick, onkeydown };
  return html("span", attributes, content);
}

/**
 * Turn the parts of a text that stand in backticks into <code> elements.
 * @param {string} text
 */
export function withCodeSpans(text) {
  return text.split("`").map((part, i) => (i % 2 ? html("code", {}, part) : part));
}

/**
 * Join the CSS classes that apply: `classes("lk-link", isCut && "lk-severed")`.
 * @param {...unknown} names Falsy values are skipped.
 */
export function classes(...names) {
  return names.filter(Boolean).join(" ");
}
