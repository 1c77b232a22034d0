# loses.catalogue = ["Durability", "too-early"]

choices = {"catalogue": {"design": "crdt", "replicas": ["virginia", "oregon", "frankfurt"]}}
