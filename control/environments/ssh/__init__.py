"""Nodes on hosts that are reached by ssh."""
