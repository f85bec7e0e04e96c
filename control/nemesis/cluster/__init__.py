"""Tracks the members of a cluster while faults change them."""
