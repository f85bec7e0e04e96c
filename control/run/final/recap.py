"""Collects during a run what its final phase has to know, so that the final reads begin at once.

Reading a long history again would take minutes. Like the final reads, this needs memory for each
key.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Final

import msgspec

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent
from labrys.checkers.history import CHECKPOINT, PHASE, HistoryError, Phases, decode_op
from labrys.checkers.long.pairing import OpenPairs
from labrys.checkers.op import NEMESIS, Op, OpDecoder
from labrys.checkers.run.facts.after_heal import AfterHeal
from labrys.checkers.run.facts.roster import Roster
from labrys.checkers.support.final_phases import FINAL_WRITES
from labrys.control.scenario.scenario import Scenario
from labrys.workloads.final_writes import Past
from labrys.workloads.generator import MARKS

_BATCH_LINES: Final = 256
"""Clients wait while a batch is read."""


class Recap:
    """Takes the lines of a history, up to the final writes.

    Unlike the operations themselves, lines give exactly the values that a reader of the file gets.
    """

    def __init__(
        self,
        scenario: Scenario,
        faults: Callable[[], Sequence[FaultEvent]],
        *,
        is_scripted: bool = False,
        roster: Callable[[], Roster] = lambda: Roster(Evidence()),
    ) -> None:
        """`faults` returns the ledger so far, and `roster` what the nodes have said so far."""
        self._faults = faults
        self._roster, self._nodes = roster, scenario.client_nodes
        self._has_fault = False
        self._has_nemesis_acted = False
        """Until then, the ledger has at most a crash in the first start."""
        self._lines: list[bytes] = []
        self._decoder = OpDecoder()
        self._pairs = OpenPairs()
        self._phases = Phases(())
        self._checkpoint = 0
        self._keys: dict[str, None] = {}
        is_read = scenario.workload.has_no_effect
        self._after = AfterHeal((), is_read, scenario.declared, is_scripted=is_scripted)
        self._past = Past(scenario.workload, scenario.options)

    def see(self, line: bytes) -> None:
        """Take the next line."""
        self._lines.append(line)
        if len(self._lines) >= _BATCH_LINES:
            self._catch_up()

    def used_keys(self) -> list[str]:
        """Return the keys, the most recently used last."""
        self._catch_up()
        return [*self._keys]

    def last_checkpoint(self) -> int:
        """Return its index, or 0."""
        self._catch_up()
        return self._checkpoint

    def last_write_ns(self) -> dict[str, int]:
        """Return, for each node, when the last write that it acknowledged began."""
        self._catch_up()
        return {**self._after.last_write_ns}

    def after_heal(self) -> AfterHeal:
        """Return what the clients have learned. An operation that is open now never ends."""
        self._catch_up()
        for operation in self._pairs.rest():
            self._after.see(operation, self._phases.of(operation.invoke.index))
        self._pairs = OpenPairs()
        self._after.learners = self._roster().learners(self._nodes)
        return self._after

    def past(self) -> Past:
        """Return what the run has written."""
        self._catch_up()
        return self._past

    def _catch_up(self) -> None:
        self.take(self._decoded(self._lines))
        self._lines.clear()

    def take(self, ops: Sequence[Op]) -> None:
        """Take the next events, as they were read from the file."""
        if marks := [op for op in ops if op.f == PHASE]:
            self._phases = Phases([*self._phases.marks, *marks])
        if FINAL_WRITES in self._phases.began_ns:  # `FinalWrites` has taken over.
            return
        if not self._has_fault:
            self._look_for_fault(ops)
        keys, see, phase_of = self._keys, self._after.see, self._phases.of
        for op in ops:
            if (key := op.key) is not None:
                keys[key] = keys.pop(key, None)
            elif op.f == CHECKPOINT:
                self._checkpoint = op.index
        with suppress(HistoryError):  # The check reports it.
            for operation in self._pairs.ended_by(ops):
                see(operation, phase_of(operation.invoke.index))
        self._past.read(ops)

    def _look_for_fault(self, ops: Sequence[Op]) -> None:
        self._has_nemesis_acted |= any(op.process == NEMESIS and op.f not in MARKS for op in ops)
        if (self._has_nemesis_acted or not self._keys) and (faults := self._faults()):
            self._has_fault = True
            self._after.see_faults(faults)

    def _decoded(self, lines: list[bytes]) -> list[Op]:
        with suppress(msgspec.DecodeError, RecursionError):
            return self._decoder.decode_lines(b"".join(lines))
        ops = []
        for line in lines:  # For example, a user's workload may have numbers as keys.
            with suppress(HistoryError):  # The check reports it.
                ops.append(decode_op(line))
        return ops
