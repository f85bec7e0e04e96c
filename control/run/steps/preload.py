"""Fills the store before the main phase, and reads those writes back in the final phase.

Write N sets a key of its own to N, whatever the workload is. It can therefore be repeated until it
is acknowledged, and checked without a history. See `labrys.checkers.run.preload`.
"""

import math
from collections.abc import Callable, Collection, Iterator
from itertools import count, takewhile
from typing import Final

from msgspec.structs import replace

from labrys.checkers.op import Op
from labrys.checkers.run.preload import KEYS_FROM, SAMPLE, Mismatch, Preloaded, key_of
from labrys.checkers.text import counted, json_text
from labrys.control.base.secrets.masking import masked
from labrys.control.clients.router import Router
from labrys.control.run.deployment.clients import Clients, Clockwork
from labrys.control.run.final.final_calls import reading_limit_s
from labrys.control.run.final.sweep import Sweep
from labrys.control.run.steps.stop import Stop
from labrys.control.run.steps.timeouts import Timeouts
from labrys.control.scenario.scenario import Scenario
from labrys.control.spec.spec import stream
from labrys.workloads import generator
from labrys.workloads.builtin.read_write import READ_WRITE
from labrys.workloads.eventual.workload import CONVERGE_S
from labrys.workloads.promises.planner import Planning

_READS_MIN: Final = 1_000
"""Even a slow store is asked for this many keys."""
_MISMATCHES_MAX: Final = 100
_VALUE_CHARS_MAX: Final = 100
_LAG_S: Final = 3.0
"""How long a node may lack a write after the recovery, unless the test expects old values."""
_REREAD_EVERY_S: Final = 0.5
_PROGRESS_EVERY_S: Final = 30.0
_GOLDEN_SECTION: Final = (math.sqrt(5) - 1) / 2


class Preload:
    """The preloaded writes of one test."""

    def __init__(
        self,
        scenario: Scenario,
        clients: Clients,
        clockwork: Clockwork,
        timeouts: Timeouts,
        stop: Stop,
    ) -> None:
        self._scenario = scenario
        self._plain = Scenario(
            replace(scenario.spec, workload=READ_WRITE.name, workload_options={})
        )
        self._clients = clients.of(self._plain)
        self._clockwork = clockwork
        self._timeouts = timeouts
        self._stop = stop

    def write(
        self,
        say: Callable[[str], None],
        within_s: float = math.inf,
        keep_sample: Callable[[str], None] = lambda key: None,
    ) -> Preloaded:
        """Send the writes, but begin no new one after `within_s`. `say` gets the progress.

        `keep_sample` gets the key of one early write, once that is acknowledged.
        """
        clock_ns, written = self._clockwork.clock_ns, 0
        began_ns = said_ns = clock_ns()
        wanted = self._scenario.spec.preload
        sample = key_of(min(SAMPLE, wanted))
        say(f"preload: writing {counted(wanted, 'key')}")

        def see(completion: Op) -> None:
            nonlocal written, said_ns
            written += 1
            if completion.key == sample:
                keep_sample(sample)
            if completion.time - said_ns > _PROGRESS_EVERY_S * 1e9:
                said_ns = completion.time
                say(f"preload: {written} of {wanted} written")

        def has_time(number: int) -> bool:
            return number == 1 or clock_ns() - began_ns < within_s * 1e9

        numbers = takewhile(has_time, range(1, wanted + 1))
        sweep = self._sweep((generator.template("write", n, key=key_of(n)) for n in numbers), see)
        error = None if self._stop.is_set() else sweep.error
        unacknowledged = tuple(op.value for op in sweep.unanswered)
        return Preloaded(written, began_ns, clock_ns(), error and masked(error), unacknowledged)

    def read(self, loaded: Preloaded, without: Collection[str]) -> Preloaded:
        """Read as many keys as the time limit of the final reads allows, and add the outcome."""
        clock_ns, read = self._clockwork.clock_ns, 0
        until_ns = clock_ns() + reading_limit_s(self._scenario, self._timeouts.final_s) * 1e9
        wrong: list[Mismatch] = []

        def see(completion: Op) -> None:
            nonlocal read
            read += 1
            wrong.extend(_mismatches(completion))

        def has_time(number: int) -> bool:
            return read < _READS_MIN or clock_ns() < until_ns

        numbers = takewhile(has_time, _spread(loaded.written + len(loaded.unacknowledged)))
        reads = (_read(key_of(n)) for n in numbers if n not in loaded.unacknowledged)

        def until_many_are_wrong() -> Iterator[Op]:
            while len(wrong) < _MISMATCHES_MAX and (op := next(reads, None)) is not None:
                yield op

        while True:  # A node that has caught up may still lack other keys.
            error = self._sweep(until_many_are_wrong(), see, without).error
            is_done = len(wrong) < _MISMATCHES_MAX
            error = self._keep_lasting(wrong, without) or error
            if self._stop.is_set():
                return loaded
            if is_done or wrong or error:
                break
        return replace(
            loaded,
            read=read,
            read_ns=clock_ns(),
            read_error=error and masked(error),
            mismatches=tuple(sorted(wrong, key=lambda one: one.written)),
        )

    def _keep_lasting(self, wrong: list[Mismatch], without: Collection[str]) -> str | None:
        """Ask the same nodes again, and remove the mismatches of those that were only behind.

        Returns the error of a read that got no answer.
        """
        clockwork, error = self._clockwork, None
        until_ns = clockwork.clock_ns() + self._lag_s() * 1e9
        while wrong and clockwork.clock_ns() < until_ns and not self._stop.is_set():
            clockwork.sleep(_REREAD_EVERY_S)
            reads, answers = [replace(_read(one.key), node=one.node) for one in wrong], list[Op]()
            error = self._sweep(iter(reads), answers.append, without, by_node=True).error or error
            wrong[:] = [one for answer in answers for one in _mismatches(answer)]
        return error

    def _lag_s(self) -> float:
        scenario, options = self._scenario, self._scenario.options
        if (stated_s := getattr(options, "converge_s", None)) is not None:
            return float(stated_s)
        may_lag = scenario.system.allows_stale_reads or scenario.workload.level(options)
        return CONVERGE_S if may_lag else _LAG_S

    def _sweep(
        self,
        ops: Iterator[Op],
        see: Callable[[Op], None],
        without: Collection[str] = (),
        *,
        by_node: bool = False,
    ) -> Sweep:
        """Send the operations to nodes that serve them or, `by_node`, to the nodes they name."""
        plain, timeouts = self._plain, self._timeouts
        sweep = Sweep(ops, see, max(timeouts.final_s, plain.system.healthy_within_s))
        nodes = [node for node in plain.client_nodes if node not in without]
        rng = stream(plain.spec.seed or 0, "preload")
        router = None if by_node else Router(nodes, plain.workload, rng)
        interpreter = self._clients.interpreter(
            timeouts.client_margin_s, self._clockwork, self._stop, lambda op: op
        )
        source = generator.clients(Planning(sweep))
        interpreter.run(source, without=without, by_node=by_node, router=router)
        return sweep


def _read(key: str) -> Op:
    return generator.template("read", key=key)


def _mismatches(read: Op) -> list[Mismatch]:
    """Return the mismatch of a completed read, if it has one."""
    key = str(read.key)
    if read.value == (number := int(key[1:]) - KEYS_FROM):
        return []
    found = None if read.value is None else masked(json_text(read.value))[:_VALUE_CHARS_MAX]
    return [Mismatch(key, str(read.node), number, found)]


def _spread(total: int) -> Iterator[int]:
    """Return the numbers from 1 to `total`, in an order whose every beginning is an even sample."""
    step = next(n for n in count(round(total * _GOLDEN_SECTION)) if math.gcd(n, total) == 1)
    return (total - place * step % total for place in range(total))
