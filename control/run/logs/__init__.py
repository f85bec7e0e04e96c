"""Follows the logs of nodes."""
