"""Simulates any program for Linux on x86-64, unchanged.

`kernel/` is a small Linux that runs inside the processes of a node. To labrys it speaks the frames
of `labrys.control.sim.kernel`, so network, faults and clients are those of Python programs. The
other modules are labrys' side; `guest` is what a run uses.
"""
