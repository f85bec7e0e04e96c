"""Short faults, one at a time, for an application."""
