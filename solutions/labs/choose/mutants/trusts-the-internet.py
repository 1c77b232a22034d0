# loses.locks = ["Network attacker", "no-tls"]

choices = {"locks": {"design": "raft", "replicas": ["virginia", "ohio", "oregon"], "timeout": 0.3}}
