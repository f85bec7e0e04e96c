"""Looks up the names in a spec: its system, workload, faults, backend and timing."""
