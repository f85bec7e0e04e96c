"""Stores with switchable bugs that tell labrys no more than a user's file does; see README.md."""
