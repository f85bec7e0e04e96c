"""Collects what explains a failed run: data, leaders, blocked threads and tested files."""
