"""Faults that vary the sizes of transfers."""
