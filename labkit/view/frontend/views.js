/* The list of all views. docs/views.md explains how to write one. */
import { ballotsView } from "./views/ballots.js";
import { clusterView } from "./views/cluster.js";
import { commitView } from "./views/commit.js";
import { convergenceView } from "./views/convergence.js";
import { electionsView } from "./views/elections.js";
import { gossipView } from "./views/gossip.js";
import { historyView } from "./views/history.js";
import { loadView } from "./views/load.js";
import { logsView } from "./views/logs.js";
import { ratesView } from "./views/rates.js";
import { ringView } from "./views/ring.js";
import { spacetimeView } from "./views/spacetime.js";
import { tableView } from "./views/table.js";

/** @import { View } from "./types.d.ts" */

const VIEWS_IN_MENU_ORDER = [
  ballotsView,
  clusterView,
  commitView,
  convergenceView,
  electionsView,
  gossipView,
  historyView,
  loadView,
  logsView,
  ratesView,
  ringView,
  spacetimeView,
  tableView,
];

/** @type {Map<string, View>} */
export const VIEWS = new Map(VIEWS_IN_MENU_ORDER.map((view) => [view.name, view]));

/** The views that a player opens with if its list of views is empty. */
export const FALLBACK_VIEWS = [clusterView.name];
