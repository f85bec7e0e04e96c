"""Lets a fault wait for an event."""
