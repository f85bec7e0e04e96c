"""Judges histories that are too large to check in one piece."""
