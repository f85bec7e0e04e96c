"""Simulates programs, unchanged: one real process per node, in virtual time.

At most one of these processes runs at any moment. It computes until all its threads wait, tells
labrys what it did, and stands still until labrys answers with the next events. labrys is its
kernel: time, network, disk and signals are those of the simulation.

`guest` runs inside Python programs, below the standard library; the other modules are labrys' side.
All other programs get the kernel of `labrys.control.sim.native`, which is passed in.
"""
