"""Reads histories that other programs logged as records, in JSON or in tables."""
