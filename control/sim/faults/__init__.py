"""How faults act on simulated machines."""
