/* The player's keyboard shortcuts. One table drives both the keys and their help. */
import { html } from "../base/dom.js";
import { isFullScreen, toggleFullScreen } from "../base/full_screen.js";
import { isNotebookKey } from "../base/notebook_keys.js";
import { closePopover, togglePopover } from "../base/popover.js";

/** @import { Player } from "./player.js" */

export const KEY_SUMMARY =
  "Space plays and pauses, the arrow keys step, N and P jump to the next and previous " +
  "change, Home and End go to the start and to now. The question mark shows all keys.";

/**
 * @typedef {object} Shortcut
 * @property {string[]} keys Values of `KeyboardEvent.key`, with letters in lower case.
 * @property {string} label How the help writes the keys.
 * @property {string} description
 * @property {boolean} [withDebugger] Whether it exists only with the debugger, or only without it.
 * @property {(player: Player, event: KeyboardEvent) => void} run
 */

/** @type {Shortcut[]} */
const SHORTCUTS = [
  {
    keys: [" "],
    label: "Space",
    description: "play, pause, or go on to the next caption",
    run: (player) => player.togglePlay(),
  },
  {
    keys: ["ArrowRight"],
    label: "→",
    description: "step forward (with Shift: to the next notable change)",
    run: (player, event) => (event.shiftKey ? player.jump(1) : player.step(1)),
  },
  {
    keys: ["ArrowLeft"],
    label: "←",
    description: "step back (with Shift: to the previous one)",
    run: (player, event) => (event.shiftKey ? player.jump(-1) : player.step(-1)),
  },
  {
    keys: ["ArrowUp", "ArrowDown"],
    withDebugger: true,
    label: "↑, ↓",
    description: "previous and next step in the list",
    run: (player, { key }) => player.debugger.list.move(key === "ArrowUp" ? -1 : 1),
  },
  {
    keys: ["w"],
    withDebugger: true,
    label: "W",
    description: "why now? List the steps that this one depends on",
    run: (player) => player.debugger.list.toggleDependences(),
  },
  {
    keys: ["/"],
    withDebugger: true,
    label: "/",
    description: "search. Enter goes to the previous match (with Shift: the next one)",
    run: (player) => player.debugger.list.searchBox.focus(),
  },
  {
    keys: ["Backspace"],
    withDebugger: true,
    label: "Backspace",
    description: "back to where you were before a jump",
    run: (player) => player.debugger.goBack(),
  },
  {
    keys: ["a"],
    withDebugger: false,
    label: "A",
    description: "click to advance: wait at each caption, or stop doing so",
    run: (player) => player.controls.chooseClicking(!player.advancesByClick),
  },
  {
    keys: ["n"],
    label: "N",
    description: "next notable change: leader, fault, error, violation",
    run: (player) => player.jump(1),
  },
  {
    keys: ["p"],
    label: "P",
    description: "previous notable change",
    run: (player) => player.jump(-1),
  },
  {
    keys: ["v"],
    label: "V",
    description: "next violation (with Shift: the previous one)",
    run: (player, event) => player.jumpToViolation(event.shiftKey ? -1 : 1),
  },
  {
    keys: ["Home"],
    label: "Home",
    description: "the start",
    run: (player) => {
      player.pauseByReader();
      player.seek(0, 0);
    },
  },
  {
    keys: ["End", "l"],
    label: "End, L",
    description: "now, or the end",
    run: (player) => player.goNow(),
  },
  {
    keys: ["+", "="],
    label: "+",
    description: "faster",
    run: (player) => player.controls.changePace(1),
  },
  {
    keys: ["-"],
    label: "−",
    description: "slower",
    run: (player) => player.controls.changePace(-1),
  },
  {
    keys: ["c"],
    label: "C",
    description: "in the space-time diagram: the causal past and future of the current event",
    run: (player) => {
      if (!player.frame.toggleCauses()) player.announce("The space-time diagram is not shown");
    },
  },
  {
    keys: ["f"],
    label: "F",
    description: "full screen",
    run: (player) => toggleFullScreen(player.root),
  },
  {
    keys: ["i"],
    label: "I",
    description: "inject a fault: go to the buttons of the selection",
    run: (player) => player.controls.focusFaultButtons(),
  },
  { keys: ["?"], label: "?", description: "these keys", run: showKeyHelp },
  {
    keys: ["Escape"],
    label: "Esc",
    description: "leave the full screen, close, clear the selection, or return to the notebook",
    run: (player) => {
      if (isFullScreen(player.root)) toggleFullScreen(player.root);
      else if (!closePopover(player.root)) player.dismiss();
    },
  },
];

/** @param {Player} player */
function shortcutsOf(player) {
  const hasDebugger = Boolean(player.debugger);
  return SHORTCUTS.filter(({ withDebugger = hasDebugger }) => withDebugger === hasDebugger);
}

/** @param {Player} player */
export function showKeyHelp(player) {
  const rows = shortcutsOf(player).map(({ label, description }) => [
    html("dt", {}, html("kbd", {}, label)),
    html("dd", {}, description),
  ]);
  const content = html("dl", { class: "lk-keys" }, rows);
  togglePopover(player.root, { name: "keys", title: "Keys", content });
}

/** @param {Player} player */
function hasSomethingToClose({ root, selected, isChoosingPartition, causes }) {
  if (isFullScreen(root) || root.querySelector(".lk-popover")) return true;
  return Boolean(selected) || isChoosingPartition || causes.length > 0;
}

/**
 * @param {Player} player
 * @param {KeyboardEvent} event
 */
export function handleKey(player, event) {
  if (event.ctrlKey || event.metaKey || event.altKey || isNotebookKey(event)) return;
  if (event.key === "Escape" && !hasSomethingToClose(player)) return; // See notebook_keys.js.
  // The notebook must not see the key, because it has single-letter shortcuts of its own.
  event.stopPropagation();

  // Form controls keep the keys that they need.
  const target = /** @type {HTMLElement} */ (event.target);
  const { tagName, classList } = target;
  if ((tagName === "SELECT" || tagName === "INPUT") && event.key !== "Escape") return;
  if (tagName === "BUTTON" && event.key === " ") return;
  if (classList.contains("lk-scrolls") && /^Arrow(Up|Down)$/.test(event.key)) return;
  const isWideTable = classList.contains("lk-table") && target.scrollWidth > target.clientWidth;
  if (isWideTable && event.key.startsWith("Arrow")) return;

  const key = event.key.length === 1 ? event.key.toLowerCase() : event.key;
  const shortcut = shortcutsOf(player).find(({ keys }) => keys.includes(key));
  if (!shortcut) return;
  event.preventDefault();
  shortcut.run(player, event);
}
