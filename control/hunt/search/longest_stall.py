"""The longest stall of a hunt whose system has not promised progress."""

import math
from collections.abc import Iterator
from typing import Final

import msgspec

from labrys.checkers.run import liveness
from labrys.control.base.node_names import by_role
from labrys.control.judging.failures.conclusion import from_current_folder
from labrys.control.store.results import Results

_MAJORITY_FROM: Final = 3
"""With fewer nodes in a role, no majority is left beside a fault."""


class Stall(msgspec.Struct, frozen=True):
    """A time without service while a majority was free of faults."""

    seed: int
    seconds: float
    summary: str
    path: str

    @classmethod
    def of_run(cls, seed: int, results: Results, path: str) -> "Stall | None":
        """Return the longest stall of a cluster's run, unless a limit has judged it."""
        data = results.data_of(liveness.NAME)
        is_cluster = any(len(nodes) >= _MAJORITY_FROM for nodes in by_role(results.nodes).values())
        if "stall" not in data or data.get("promised_s") is not None or not is_cluster:
            return None
        return cls(seed, data["stall"]["seconds"], results.checkers[liveness.NAME].summary, path)

    def lines(self) -> Iterator[str]:
        """Return it in words, with a limit that it would break."""
        limit_s = math.floor(self.seconds / 2)
        yield f"longest stall: seed {self.seed}: {self.summary}"
        yield f"  kept       {from_current_folder(self.path)}"
        yield (
            f"  hint: to make it a failure, add `progress_within_s = {limit_s}` to the system "
            f"class, or pass --progress-within {limit_s}"
        )
