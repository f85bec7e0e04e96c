"""The smaller files of a run directory."""
