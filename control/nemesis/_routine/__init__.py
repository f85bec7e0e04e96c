"""Faults that are part of routine operation: deployments, and the passing of time."""
