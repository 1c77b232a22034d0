# loses.cart = ["Valid choice", "invalid"]

choices = {"cart": {"design": "raft", "replicas": ["ohio"], "servers": 0, "lost": 0, "met": True}}
