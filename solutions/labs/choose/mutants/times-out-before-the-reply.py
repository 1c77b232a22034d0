# loses.locks = ["Write latency", "short-timeout"]

choices = {
    "locks": {
        "design": "raft",
        "replicas": ["virginia", "ohio", "oregon"],
        "timeout": 0.1,
        "tls": True,
    }
}
