"""Continues runs from a snapshot of their set-up."""
