"""Runs a stored run again, in the simulator or on real nodes."""
