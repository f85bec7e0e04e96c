"""Nodes that exchange JSON lines on their standard streams, as Maelstrom's programs do.

`router`, `network` and `services` decide what becomes of each line, without I/O. `local` runs them
with real processes and the machine's clock, `simulated` on the native kernel.
"""
