"""Keeps credentials on this machine: which files may be copied, and what is masked."""
