# loses.cart = ["Write latency", "far"]

choices = {"cart": {"design": "raft", "replicas": ["virginia", "frankfurt", "tokyo"]}}
