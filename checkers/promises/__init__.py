"""Checks the promises of a client with marked methods, and of a plain class as its model."""
