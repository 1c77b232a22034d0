/* A menu with which the reader chooses what a view shows, such as an attribute. */
import { html, setAttribute, setChildren } from "./dom.js";

export class Choice {
  /** @type {string | null} The value that the reader chose, or null before any choice. */
  chosen = null;
  _optionsKey = "";

  /**
   * @param {string} label
   * @param {() => void} onchange
   */
  constructor(label, onchange) {
    this.list = html("select", { class: "lk-button", "aria-label": label });
    this.list.addEventListener("change", () => {
      this.chosen = this.list.value;
      onchange();
    });
    this.element = html("label", { class: "lk-choice" }, html("span", {}, label), this.list);
  }

  /**
   * Set the menu's options.
   * @param {{value: string, text: string}[]} options
   * @param {string} defaultValue
   * @returns {string} The reader's choice if it is among the options, or else the default.
   */
  offer(options, defaultValue) {
    const key = JSON.stringify(options);
    if (key !== this._optionsKey) {
      this._optionsKey = key;
      setChildren(this.list, options.map(({ value, text }) => html("option", { value }, text)));
    }

    const isChoiceOffered = options.some((option) => option.value === this.chosen);
    const value = isChoiceOffered ? this.chosen : defaultValue;
    if (this.list.value !== value) this.list.value = value;
    setAttribute(this.list, "data-value", value);
    return value;
  }
}

/**
 * Put several menus in a row.
 * @param {...Choice} choices
 */
export function choiceRow(...choices) {
  return html("div", { class: "lk-choices" }, choices.map((choice) => choice.element));
}
