"""Starts a command again in a place from which it can reach the containers of the engine."""
