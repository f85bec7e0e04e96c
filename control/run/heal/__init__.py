"""`labrys heal`: undoing faults and removing what killed runs left behind."""
