# loses.records = ["Consistency", "stale"]

choices = {
    "records": {
        "design": "quorums",
        "replicas": ["virginia", "virginia", "ohio"],
        "write_quorum": 2,
        "timeout": 0.1,
        "tls": True,
    }
}
