"""The private view of this machine's files, for nodes that run on it."""
