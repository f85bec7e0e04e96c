"""Decides which nodes a fault hits."""
