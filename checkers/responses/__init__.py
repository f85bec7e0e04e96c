"""Checks every response of a key-value store against a model of a correct one."""
