"""Plays the runs of hunts and experiments in this process, as branches where that is possible."""

import math
from pathlib import Path
from typing import Self

from msgspec.structs import replace

from labrys.checkers.checker import Limits
from labrys.control.base.interruption import Interruption
from labrys.control.run.branches.branches import Branches
from labrys.control.run.lifecycle import RunOutcome, run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario import set_up
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.stored import spec_of
from labrys.control.spec.spec import Spec
from labrys.control.store.files.digests import DIGESTS
from labrys.control.store.run_directory import RunDirectory


class Player:
    """Runs tests quietly, and keeps their directories. It can be forked until its first run."""

    def __init__(self, runs_dir: Path, *, has_snapshots: bool = True) -> None:
        self._runs_dir = runs_dir
        self._branches = Branches() if has_snapshots else None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        if self._branches is not None:
            self._branches.close()

    def in_folder(self, runs_dir: Path) -> "Player":
        """Return a player for another folder that uses the same snapshots."""
        other = Player(runs_dir, has_snapshots=False)
        other._branches = self._branches
        return other

    def play(
        self,
        spec: Spec,
        interruption: Interruption,
        *,
        to_the_end: bool,
        link: Path | None = None,
        final_s: float = math.inf,
        is_hasty: bool = False,
        is_judged: bool = True,
        moves: int = Limits().moves,
    ) -> RunOutcome:
        """Run a test without drawing its report; see `RunOptions`.

        `link` will point to the run directory. The final reads are broken off after `final_s`,
        and a run that `is_hasty` cuts its long waits short.
        """
        return run_test(
            spec,
            self._runs_dir,
            RunOptions(
                interruption=interruption,
                keep=lambda verdict: True,
                draw=False,
                to_the_end=to_the_end,
                moves=moves,
                made=(lambda path: None) if link is None else link.symlink_to,
                branches=self._branches,
                is_hasty=is_hasty,
                is_judged=is_judged,
                final_s=final_s,
            ),
        )


def with_set_up_of(run: RunDirectory, spec: Spec) -> Spec:
    """Return a test whose variants all have the set-up of a run, if that can be a snapshot."""
    has_native_nodes = (run.path / DIGESTS).exists()
    if not has_native_nodes or not Scenario(spec).backend.has_network:
        return spec
    return replace(spec, setup_seed=set_up.seed_of(spec_of(run)))
