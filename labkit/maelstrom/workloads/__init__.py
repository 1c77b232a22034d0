"""Maelstrom's workloads. Each generates the clients' operations and checks their results."""

from labkit.maelstrom.workloads.base import Workload
from labkit.maelstrom.workloads.broadcast import Broadcast, GSet
from labkit.maelstrom.workloads.counter import GCounterWorkload, PNCounter
from labkit.maelstrom.workloads.echo import Echo
from labkit.maelstrom.workloads.kafka import Kafka
from labkit.maelstrom.workloads.lin_kv import LinKV
from labkit.maelstrom.workloads.txn import TxnListAppend, TxnRWRegister
from labkit.maelstrom.workloads.unique_ids import UniqueIds

WORKLOAD_CLASSES = (
    Broadcast,
    Echo,
    GCounterWorkload,
    GSet,
    Kafka,
    LinKV,
    PNCounter,
    TxnListAppend,
    TxnRWRegister,
    UniqueIds,
)
WORKLOADS: dict[str, type[Workload]] = {workload.name: workload for workload in WORKLOAD_CLASSES}
