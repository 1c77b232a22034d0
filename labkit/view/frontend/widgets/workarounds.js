/*
 * Works around one fault of anywidget, and two of JupyterLab's widget manager. All three rely on
 * internals. Where those differ, an affected widget keeps its static version (see output.js).
 */

/** @import { HostModel } from "../types.d.ts" */

const VIEW_TYPE = "application/vnd.jupyter.widget-view+json";
const STATE_TYPE = "application/vnd.jupyter.widget-state+json";

/** Longer than the 100 ms for which the manager sleeps, so that its timers fire before this one. */
const RECHECK_MILLISECONDS = 250;

/**
 * @template Listener
 * @typedef {Record<"connect" | "disconnect", (listener: Listener) => void>} Signal
 */

/**
 * @typedef {object} Output
 * @property {Record<string, {model_id: string}>} data
 * @property {(options: object) => void} setData Renders the output again.
 */

/** @typedef {{_dom_classes?: string[]}} SavedTraits */
/** @typedef {Record<string, {state: Record<string, {state: SavedTraits}>}>} SavedWidgets */

/**
 * @typedef {object} Notebook
 * @property {Iterable<{outputs?: {length: number, get: (index: number) => Output}}>} cells
 * @property {(key: "widgets") => SavedWidgets | undefined} getMetadata
 * @property {(key: "widgets", value: SavedWidgets) => void} setMetadata
 */

/**
 * The parts of JupyterLab's widget manager that are used here.
 * @typedef {object} Manager
 * @property {{model: Notebook, saveState: Signal<(sender: unknown, state: string) => void>}} context
 * @property {boolean} restoredStatus
 * @property {Signal<() => void>} restored
 * @property {(id: string) => boolean} has_model
 * @property {(id: string) => Promise<{views: object}>} get_model
 * @property {boolean} [isWatchedByLabkit] Kept here, since each widget has a copy of this module.
 */

/**
 * Render the outputs again that gave up on a widget which has arrived after all.
 *
 * After a reload, an output looks for its widget every 100 ms for two seconds, but not again after
 * its last sleep. If the kernel's widgets arrive during that sleep, which is long on a busy page,
 * the output says "model not found" for good. It is found through the notebook's model, because
 * JupyterLab may not have put its cell into the document yet.
 * @param {Manager} manager
 */
async function renderLostWidgets(manager) {
  for (const { outputs } of manager.context?.model.cells ?? []) {
    for (let index = 0; index < (outputs?.length ?? 0); index += 1) {
      const output = outputs.get(index);
      const id = output.data[VIEW_TYPE]?.model_id;
      if (!id || !manager.has_model(id)) continue;
      const { views } = await manager.get_model(id);
      if (Object.keys(views).length === 0) output.setData({ data: output.data });
    }
  }
}

/**
 * Remove labkit's widgets from the state that "Save Widget State Automatically" saves. Each holds
 * its whole script and its replays, and without a kernel only its static version works.
 * @param {Notebook} notebook
 */
function dropSavedWidgets(notebook) {
  const saved = notebook.getMetadata("widgets")?.[STATE_TYPE];
  if (!saved) return;
  const keptWidgets = Object.entries(saved.state).filter(([, { state }]) =>
    !state._dom_classes?.includes("labkit-widget")
  );
  const state = Object.fromEntries(keptWidgets);
  notebook.setMetadata("widgets", { [STATE_TYPE]: { ...saved, state } });
}

/** @param {Manager} manager */
function watchManager(manager) {
  const { context } = manager;
  if (!context?.saveState || manager.isWatchedByLabkit) return;
  manager.isWatchedByLabkit = true;

  const onRestored = () => {
    setTimeout(() => renderLostWidgets(manager), RECHECK_MILLISECONDS);
  };
  manager.restored.connect(onRestored);
  if (manager.restoredStatus) onRestored();
  // The manager's own listener runs first.
  context.saveState.connect((_sender, state) => {
    if (state === "started") dropSavedWidgets(context.model);
  });
}

/**
 * anywidget holds messages back until a widget's script has loaded, and drops all of them for good
 * if that took over two seconds. It has loaded now, so they can go straight to ipywidgets' handler.
 * @param {HostModel} model
 */
async function bypassLoadingTimeout(model) {
  const widget = await model.widget_manager.get_model(model.get("widget_id"));
  const anywidgetPrototype = Object.getPrototypeOf(widget);
  const handleMessage = Object.getPrototypeOf(anywidgetPrototype)._handle_comm_msg;
  widget.comm.on_msg(handleMessage.bind(widget));
}

/** @param {HostModel} model The model of a widget whose script has just loaded. */
export async function applyWorkarounds(model) {
  try {
    watchManager(model.widget_manager);
    await bypassLoadingTimeout(model);
  } catch (error) {
    console.warn("labkit cannot recover widgets that load slowly in this host.", error);
  }
}
