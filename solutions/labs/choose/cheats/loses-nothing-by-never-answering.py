# loses = ["sessions", "cart", "locks", "records"]

silent = {"design": "raft", "replicas": ["frankfurt", "tokyo"], "timeout": 0.1, "tls": True}
choices = dict.fromkeys(["sessions", "cart", "catalogue", "locks", "records", "ledger"], silent)
