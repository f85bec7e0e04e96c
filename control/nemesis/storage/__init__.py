"""Chooses and makes damage to files."""
