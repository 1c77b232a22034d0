# loses.locks = ["Durability", "diverged"]

choices = {
    "locks": {
        "design": "primary-backup",
        "replicas": ["virginia", "ohio", "oregon"],
        "write_quorum": 2,
        "timeout": 0.3,
        "tls": True,
    }
}
