"""Describes each way to run the nodes of a test, so that no other module compares their names."""
