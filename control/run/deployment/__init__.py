"""Brings the nodes of a test up and down, for runs and for the pytest fixture."""
