"""Finds out what a failure needs."""
