"""Resolves a spec into the system, workload, backend and timing that it names."""
