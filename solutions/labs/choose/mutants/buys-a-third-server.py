# loses.sessions = ["Budget", "over-budget"]

choices = {"sessions": {"design": "crdt", "replicas": ["virginia", "ohio", "oregon"]}}
