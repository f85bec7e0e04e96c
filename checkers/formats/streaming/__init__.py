"""Reads and validates histories in chunks, without holding them in memory."""
