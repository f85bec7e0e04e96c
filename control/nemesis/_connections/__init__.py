"""Faults that hit a single connection."""
