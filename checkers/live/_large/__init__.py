"""Stores and splits histories that do not fit into memory."""
