"""Judges long or growing histories, without keeping them in memory."""
