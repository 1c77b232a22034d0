"""The invariants and captions of a sharded, replicated, transactional key-value store."""
