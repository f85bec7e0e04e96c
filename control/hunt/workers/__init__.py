"""Supports the worker processes of a hunt or a shrink."""
