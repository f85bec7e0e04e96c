"""Reads the stacks of the threads of a program on the native kernel."""
