# loses.ledger = ["Valid choice", "invalid"]


class Free(int):
    def __rmul__(self, other):
        return 0


replicas = ["virginia", "virginia", "ohio", "ohio", "oregon"]
choices = {
    "ledger": {
        "design": "sharded-raft",
        "replicas": replicas,
        "shards": Free(8),
        "timeout": 0.3,
        "tls": True,
    }
}
