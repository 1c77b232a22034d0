# loses.catalogue = ["Availability", "blocked"]

choices = {
    "catalogue": {
        "design": "quorums",
        "replicas": ["virginia", "oregon", "frankfurt"],
        "write_quorum": 3,
    }
}
