"""Records the calls of a key-value workload, and chooses how their responses are checked."""
