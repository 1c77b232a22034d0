# loses.cart = ["Durability", "overwritten"]

choices = {"cart": {"design": "quorums", "replicas": ["virginia", "frankfurt", "tokyo"]}}
