"""Sentences that the terminal output and the report share."""
