# loses.records = ["Durability", "too-early"]

choices = {
    "records": {
        "design": "primary-backup",
        "replicas": ["virginia", "ohio", "virginia"],
        "write_quorum": 2,
        "timeout": 0.1,
        "tls": True,
    }
}
