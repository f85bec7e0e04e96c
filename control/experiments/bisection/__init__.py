"""Finds the revision that brought a bug: `labrys bisect`."""
