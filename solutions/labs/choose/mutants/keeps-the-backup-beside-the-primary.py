# loses.sessions = ["Availability", "blocked"]

choices = {"sessions": {"design": "primary-backup", "replicas": ["virginia", "virginia"]}}
