"""The properties of Raft that are checked at every simulated step."""
