choices = {
    "sessions": {"design": "crdt", "replicas": ["virginia", "oregon"]},
    "cart": {
        "design": "crdt",
        "replicas": ["tokyo", "ohio", "frankfurt", "virginia"],
        "timeout": 1.0,
    },
    "catalogue": {
        "design": "primary-backup",
        "replicas": ["frankfurt", "virginia", "oregon"],
        "write_quorum": 2,
        "local_reads": True,
    },
    "locks": {
        "design": "raft",
        "replicas": ["virginia", "virginia", "ohio", "ohio", "oregon"],
        "timeout": 0.4,
        "tls": True,
    },
    "records": {
        "design": "primary-backup",
        "replicas": ["virginia", "virginia", "ohio"],
        "write_quorum": 2,
        "timeout": 0.1,
        "tls": True,
    },
    "ledger": {
        "design": "sharded-raft",
        "replicas": ["ohio", "virginia", "frankfurt"],
        "shards": 4,
        "timeout": 0.3,
        "tls": True,
    },
}
