"""Runs variations of a test: around a regression test, and to find the cause of a failure."""
