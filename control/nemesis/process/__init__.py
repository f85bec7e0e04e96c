"""Stops and slows processes, and takes their memory."""
