"""Shifts the clocks that a real process reads."""
