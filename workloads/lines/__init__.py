"""Requests and responses as lines of JSON, for nodes and clients that use standard streams."""
