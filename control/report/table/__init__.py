"""A run as one table on one clock, and the ways to filter and to export it."""
