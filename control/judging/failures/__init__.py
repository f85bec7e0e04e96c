"""Decides whether two runs failed because of the same bug."""
