# loses.ledger = ["Attacker in one server", "trusted-insider"]

choices = {"ledger": {"design": "raft", "replicas": ["virginia", "ohio", "oregon"], "tls": True}}
