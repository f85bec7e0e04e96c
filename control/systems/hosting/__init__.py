"""Runs a marked client inside the nodes, so that faults reach the library that it uses."""
