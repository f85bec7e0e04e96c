"""Runs a test again, to learn something about a failure."""
