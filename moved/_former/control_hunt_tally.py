"""What `labrys.control.hunt.tally` had."""

from labrys.control.systems.builtin.raftkv import RaftKv

PROBES = RaftKv.probes()
