"""Workload support for eventual consistency."""
