"""Loads and inspects a user's system file."""
