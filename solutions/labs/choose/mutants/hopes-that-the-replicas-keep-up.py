# loses.records = ["Consistency", "stale"]

choices = {"records": {"design": "quorums", "replicas": ["ohio"] * 4, "timeout": 0.15, "tls": True}}
choices["records"] |= {"write_quorum": 2, "read_quorum": 2}
