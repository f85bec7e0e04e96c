"""Makes a workload from the marked methods of a client, and from a plain class as its model."""
