# loses.ledger = ["Valid choice", "invalid"]

choices = {
    "ledger": {"design": "raft", "replicas": ["virginia", "ohio", "oregon"], "write_quorum": 1}
}
