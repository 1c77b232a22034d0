"""Reads a node's role from its attributes. The frontend's roles.js does the same for the player."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from labkit.engine.data.values import is_number

# The roles that are drawn as a leader or as a candidate.
LEADER_ROLES = ("leader", "primary", "coordinator", "master")
CANDIDATE_ROLES = ("candidate",)
COLOUR_BY_ROLE = dict.fromkeys(LEADER_ROLES, "blue") | dict.fromkeys(CANDIDATE_ROLES, "amber")
# An attribute such as `state` can hold anything, so only these values make it a role.
_KNOWN_ROLES = (*LEADER_ROLES, *CANDIDATE_ROLES, "follower", "backup")

# The attributes that say whether this node leads, or who does.
LEADER_ATTRIBUTES = ("is_leader", "leader", "leader_id", "current_leader")
# In an attribute with such a name, a word or a number may be a role that we do not know.
_CONDITION_NAME = re.compile(r"(^|_)(role|state|status|phase|mode)$")
_LEADING_WORDS = (*LEADER_ROLES, "leading")


def role_of(node: str, attributes: Mapping[str, Any], drawn: Mapping[str, Any]) -> str | None:
    """Return the role that a node states, or else the one that its other attributes imply.

    A node that may be stating another role implies none: during an election, its `leader` is often
    only its vote.

    Example:
        >>> role_of("n1", {"leader": "n1"}, {}), role_of("n2", {"leader": "n1"}, {})
        ('leader', None)
        >>> role_of("n1", {"leader": "n1", "state": "looking"}, {}) is None
        True
    """
    if "role" in drawn or "role" in attributes:
        role = attributes.get(drawn.get("role", "role"))
        return role if isinstance(role, str) else None
    for name in ("state", "status"):
        role = attributes.get(name)
        if isinstance(role, str) and role.lower() in _KNOWN_ROLES:
            return role

    if names_itself_leader(node, attributes) and not _may_state_other_role(attributes):
        return "leader"
    return None


def names_itself_leader(node: str, attributes: Mapping[str, Any]) -> bool:
    """Return whether one of a node's `LEADER_ATTRIBUTES` says that it leads."""
    identity = node.rstrip("'")  # A twin such as n1' has the id of its original.
    for name in LEADER_ATTRIBUTES:
        value = attributes.get(name)
        if value is False:  # A node that has stepped down may still name itself as the last leader.
            return False
        if value is True or value == identity:
            return True
    return False


def _may_state_other_role(attributes: Mapping[str, Any]) -> bool:
    conditions = (attributes[name] for name in attributes if _CONDITION_NAME.search(name))
    return any(
        is_number(value) or (isinstance(value, str) and value.lower() not in _LEADING_WORDS)
        for value in conditions
    )
