"""The final phase: recovery, final reads and writes, and deadlocks."""
