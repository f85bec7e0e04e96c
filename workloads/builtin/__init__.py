"""One module for each built-in workload."""
