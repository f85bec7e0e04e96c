"""Replays a simulated run under a tracer or a debugger."""
