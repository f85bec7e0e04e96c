"""Parses node logs: markers, incarnations, stack traces and excused crashes."""
