"""Measures how many faults a hunt of a real application injects per CPU minute."""
