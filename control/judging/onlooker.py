"""Judges a run while it goes on, so that it can end at the first violation."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

from labrys.checkers.history import HistoryError
from labrys.checkers.live.again import ChangedKeys
from labrys.checkers.live.register import Unfit, Violated
from labrys.checkers.live.stream import Stream, stream_of_run
from labrys.checkers.op import Op
from labrys.checkers.wording import key_name
from labrys.control.judging.beside import Beside
from labrys.workloads.workload import Workload


class Onlooker:
    """Sees every operation of a run.

    Registers are judged at once, event by event; other data by a process beside the run. In the
    simulation this process does it, after a certain number of events: each seed has to end at the
    same one every time.
    """

    def __init__(
        self,
        workload: Workload[Any],
        options: Any,
        run: Path | None,
        found: Callable[[str], None],
        say: Callable[[str], None],
    ) -> None:
        """Look at the `run` of a workload with these `options`; None: it is simulated.

        `found` is called with the first violation that no later operation can repair, perhaps from
        another thread.
        """
        self._run = run
        self._found = found
        self._say = say
        self.violation: str | None = None
        """What was wrong first."""
        self._stream: Stream | None = None
        self._beside: Beside | None = None
        self._keys: ChangedKeys | None = None
        try:
            self._stream = stream_of_run(workload.model, workload.initial(options))
        except Unfit:
            if run is None:
                self._keys = ChangedKeys(workload.checker(options))

    def begin(self) -> None:
        """Start before the nodes do: a process needs a moment until it can judge."""
        if self._stream is None and self._run is not None:
            self._beside = Beside(self._run, self._convict, self._say)

    def close(self) -> None:
        """Stop looking."""
        if self._beside is not None:
            self._beside.close()

    def see(self, op: Op) -> None:
        """Take one more event."""
        if self._keys is not None:
            self._keys.see(op)
            if finding := self._keys.judge_in_turn():
                self._keys = None
                self._convict(finding.message.partition("\n")[0])
        if self._stream is None:
            return
        try:
            self._stream.see(op)
        except Violated as violated:
            key = "" if self._stream.key is None else f"{key_name(self._stream.key)}: "
            self._stream = None
            self._convict(f"{key}{violated}")
        except (Unfit, HistoryError):  # the check at the end tells what is wrong
            self._stream = None
        except Exception as crash:  # a bug here must not end a run, which is judged at its end too
            self._stream = None
            self._say(f"no early end: {type(crash).__name__}: {crash}; this is a bug in labrys")

    def _convict(self, violation: str) -> None:
        self.violation = violation
        self._found(violation)
