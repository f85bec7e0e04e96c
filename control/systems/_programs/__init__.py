"""Inspects the programs that a system starts."""
