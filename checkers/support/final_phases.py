"""Names that belong to the end of a run."""

from typing import Final

FINAL_WRITES: Final = "final-writes"
REREADS: Final = "rereads"
"""These two phases alternate after the final reads."""
CREATIONS: Final = "creations"
"""The result that says what became of interrupted creations."""
