"""raftkv in the simulation: its engine runs inside labrys."""
