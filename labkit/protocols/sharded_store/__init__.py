"""A sharded, replicated, transactional key-value store on Raft groups."""

from labkit.protocols.sharded_store.nodes.controller import SHARDS, Controller, Join, Leave, Move
from labkit.protocols.sharded_store.nodes.server import Outcome, Server, Transact
from labkit.protocols.sharded_store.nodes.state_machine import shard_of
