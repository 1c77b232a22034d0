# loses.records = ["Availability", "slow-failover"]

choices = {"records": {"design": "raft", "replicas": ["virginia", "virginia", "ohio"], "tls": True}}
