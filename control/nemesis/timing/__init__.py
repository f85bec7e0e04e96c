"""Times faults by what the cluster does: in rounds, in pivots, or at events."""
