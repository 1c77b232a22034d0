# loses.ledger = ["Throughput", "saturated"]

choices = {
    "ledger": {
        "design": "sharded-raft",
        "replicas": ["virginia", "virginia", "ohio", "ohio", "oregon"],
        "shards": 2,
        "tls": True,
    }
}
