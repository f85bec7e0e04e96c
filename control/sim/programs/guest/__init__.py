"""What runs inside a simulated process, below the standard library.

The program and the standard library are the real ones: asyncio, selectors, socket, threading and
queue are Python code on top of a few C modules. Only those are replaced: `_thread`, `_socket`,
`select`, and the functions of `os` and `time` that would leave the simulation. Clocks, randomness
and flushes are replaced below C code too, by a preloaded library (`guest.c`).

These modules are loaded by a bare interpreter, before anything else: they import only each other
and what is built into Python.
"""
