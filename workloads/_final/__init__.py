"""The part of the final phase that all workloads share."""
