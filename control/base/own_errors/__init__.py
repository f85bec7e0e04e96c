"""Exceptions in labrys's own code, which must end a run as an error wherever they are raised."""
