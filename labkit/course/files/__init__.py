"""What a release writes and a learner's folder reads: manifests, versions, sealed text."""
