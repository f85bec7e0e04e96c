"""What a seed that is under way is doing, as far as the files of its run show that."""

import re
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from labrys.checkers.fault import FaultStage
from labrys.control.errors import UsageError
from labrys.control.hunt.search.first_run import FIRST_RUN
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.store.run_directory import RunDirectory

_PHASES: Final = {
    "set-up:": "set-up",
    "main phase:": "faults",
    "heal:": "final checks",
    "control run:": "control run",
    "simulated ": "checking",
}
"""By the beginning of a line in the run's log."""
_STEP: Final = re.compile(rf"^ *[\d.]+  ({'|'.join(_PHASES)})", re.MULTILINE)


def of_first(runs: Mapping[int, Path]) -> dict[int, str]:
    """Return what the lowest of these seeds is doing. They come with their directories."""
    return {seed: in_words(seed, runs[seed]) for seed in sorted(runs)[:1]}


def in_words(seed: int, path: Path) -> str:
    """Return the phase of a seed, and the faults that it has tried."""
    run = RunDirectory(path)
    steps: list[str] = []
    kinds: Counter[str] = Counter()
    with suppress(OSError, UsageError):  # It has just begun, or just ended.
        steps = _STEP.findall(run.log.read_text(errors="replace"))
        kinds.update(one.kind for one in read_ledger(run.ledger) if one.stage is FaultStage.APPLIED)
    phase = _PHASES[steps[-1]] if steps else "set-up"
    if seed == FIRST_RUN:
        return f"first run: {'operations' if phase == 'faults' else phase}"
    tried = ", ".join(f"{kind} {count}" for kind, count in kinds.most_common())
    return f"seed {seed}: {phase}" + (f" ({tried})" if tried else "")
