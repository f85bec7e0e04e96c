"""Gets the programs of a system onto its nodes."""
