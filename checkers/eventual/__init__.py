"""Checkers for eventual consistency: replicas must converge to a state that the writes allow."""
