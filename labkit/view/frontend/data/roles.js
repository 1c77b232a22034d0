/* Reads a node's role from its attributes, by the rules that labkit/view/roles.py explains. */
import { held } from "./patches.js";

/** @import { Values } from "../types.d.ts" */

const LEADER_ROLES = ["leader", "primary", "coordinator", "master"];
const CANDIDATE_ROLES = ["candidate"];
const KNOWN_ROLES = [...LEADER_ROLES, ...CANDIDATE_ROLES, "follower", "backup"];
const LEADER_ATTRIBUTES = ["is_leader", "leader", "leader_id", "current_leader"];

/** @param {string | null} role */
export function isLeaderRole(role) {
  return LEADER_ROLES.includes(role?.toLowerCase());
}

/** @param {string | null} role */
export function isCandidateRole(role) {
  return CANDIDATE_ROLES.includes(role?.toLowerCase());
}

/**
 * Return the role that a node states, or else the one that its other attributes imply.
 * @param {string} id
 * @param {Values} state
 * @param {{role?: string}} [drawn]
 * @returns {string | null}
 */
export function roleOf(id, state, drawn = {}) {
  const attributes = held(state); // No large value names a role.
  if ("role" in drawn || "role" in attributes) {
    const role = attributes[drawn.role ?? "role"];
    return typeof role === "string" ? role : null;
  }
  for (const role of [attributes.state, attributes.status]) {
    if (typeof role === "string" && KNOWN_ROLES.includes(role.toLowerCase())) return role;
  }

  const identity = id.replace(/'+$/, "");
  for (const name of LEADER_ATTRIBUTES) {
    const value = attributes[name];
    if (value === false) return null;
    if (value === true || value === identity) return "leader";
  }
  return null;
}
