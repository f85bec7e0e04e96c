"""Combines the systems of several roles into one."""
