/* Reads a node's role from its attributes, by the rules that labkit/view/roles.py explains. */
import { held } from "./patches.js";

/** @import { Values } from "../types.d.ts" */

const LEADER_ROLES = ["leader", "primary", "coordinator", "master"];
const CANDIDATE_ROLES = ["candidate"];
const KNOWN_ROLES = [...LEADER_ROLES, ...CANDIDATE_ROLES, "follower", "backup"];
const LEADER_ATTRIBUTES = ["is_leader", "leader", "leader_id", "current_leader"];
const CONDITION_NAME = /(^|_)(role|state|status|phase|mode)$/;
const LEADING_WORDS = [...LEADER_ROLES, "leading"];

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

  return namesItselfLeader(id, attributes) && !conditionsOf(attributes).some(isOtherRole)
    ? "leader"
    : null;
}

/**
 * Return whether a node may lead although it gets no crown, because we do not know its word for it.
 * @param {string | null} role
 * @param {Values} state
 */
export function hasUnknownRole(role, state) {
  if (role !== null) return !KNOWN_ROLES.includes(role.toLowerCase());
  return conditionsOf(held(state)).length > 0;
}

/**
 * @param {string} id
 * @param {Values} attributes
 */
function namesItselfLeader(id, attributes) {
  const identity = id.replace(/'+$/, "");
  for (const name of LEADER_ATTRIBUTES) {
    const value = attributes[name];
    if (value === false) return false;
    if (value === true || value === identity) return true;
  }
  return false;
}

/**
 * Return the words and the numbers that may be a node's role.
 * @param {Values} attributes
 */
function conditionsOf(attributes) {
  return Object.keys(attributes)
    .filter((name) => CONDITION_NAME.test(name))
    .map((name) => attributes[name])
    .filter((value) => ["string", "number"].includes(typeof value) || value instanceof Number);
}

/** @param {unknown} condition */
function isOtherRole(condition) {
  return !LEADING_WORDS.includes(String(condition).toLowerCase());
}
