"""Inspects and announces the programs and files that a system runs."""
