"""Samples the memory, CPU time, open files and data size of real nodes during a run."""

import threading
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

from labrys.checkers.fault import FaultEvent
from labrys.control.nemesis.faults.oom import Oom
from labrys.control.nemesis.faults.slow_cpu import SlowCpu
from labrys.control.run.diagnostics.usage import measure
from labrys.control.run.stage import Stage
from labrys.control.store.files.resources import RESOURCES, Usage
from labrys.control.store.files.samples import append_sample
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.stack import parts_of

_INTERVAL_S_MIN: Final = 2.0
_INTERVAL_S_MAX: Final = 10.0
_INTERVAL_SHARE: Final = 1 / 30
"""Between these limits, the interval is this share of the time so far."""
_REST: Final = 20
"""A slow sample is followed by a pause this many times as long."""
_LAST_SAMPLE_WITHIN_S: Final = 2.0
_RATIONING: Final = (Oom.kind, SlowCpu.kind)
"""During these faults, a sample would use up what little memory or CPU time the node has left."""


class ResourceWatch:
    """Has a thread for each node, so that a stuck node does not delay the others."""

    def __init__(
        self, stage: Stage, run_dir: Path, active_faults: Callable[[], Iterable[FaultEvent]]
    ) -> None:
        self._stage = stage
        self._path = run_dir / RESOURCES
        self._active_faults = active_faults
        self._ending = threading.Event()
        self._threads: list[threading.Thread] = []

    def begin(self) -> None:
        """Start sampling, once the cluster is healthy."""
        with suppress(OSError):
            self._path.unlink()  # A run may begin again in the same directory.
        for part in parts_of(self._stage.system):
            for node in part.nodes:
                thread = threading.Thread(
                    target=self._watch, args=(part, node), name="resources", daemon=True
                )
                thread.start()
                self._threads.append(thread)

    def end(self) -> None:
        """Take a last sample, so that even the shortest run has one. Call it before nodes stop."""
        self._ending.set()
        deadline = time.monotonic() + _LAST_SAMPLE_WITHIN_S
        for thread in self._threads:
            thread.join(max(0.0, deadline - time.monotonic()))

    def _watch(self, part: ProcessSystem, node: str) -> None:
        began_s, pause_s = time.monotonic(), _INTERVAL_S_MIN / 2
        while not self._ending.wait(pause_s):
            asked_s = time.monotonic()
            self._sample(part, node)
            usual_s = min((asked_s - began_s) * _INTERVAL_SHARE, _INTERVAL_S_MAX)
            pause_s = max(_INTERVAL_S_MIN, usual_s, _REST * (time.monotonic() - asked_s))
        self._sample(part, node)

    def _sample(self, part: ProcessSystem, node: str) -> None:
        if any(each.kind in _RATIONING and node in each.targets for each in self._active_faults()):
            return
        # The node may be frozen, or a user's `data_dir` may raise. That only costs a sample.
        with suppress(Exception):
            figures = measure(part, node)
            append_sample(self._path, Usage(1, self._stage.clock_ns(), node, **figures))
