"""Nodes in Docker: containers of labrys, of an image, or of a user's cluster."""
