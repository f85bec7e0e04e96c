"""Faults of processes, their CPU and their memory."""
