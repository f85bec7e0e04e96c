"""The names of the two phases that alternate after the final reads of a run."""

from typing import Final

FINAL_WRITES: Final = "final-writes"
REREADS: Final = "rereads"
