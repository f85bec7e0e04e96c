"""Finds the files and defaults of a user's project."""
