"""Ends a test after its faults are undone: recovery, final reads and writes, and deadlocks.

Commands and the pytest fixture both end in this way.
"""

from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any, Final, NamedTuple

import msgspec

from labrys.checkers.history import FINAL, PHASE
from labrys.checkers.long.long_history import LongHistory
from labrys.checkers.op import Op
from labrys.checkers.run.facts.after_heal import AfterHeal
from labrys.checkers.run.liveness import NotRecovered
from labrys.checkers.run.preload import Preloaded
from labrys.control.clients.interpreter import Interpreter
from labrys.control.clients.router import Router
from labrys.control.judging.rules.remarks import LOG, Awaited, Remark
from labrys.control.run.final.deadlock import Observed, find_deadlock
from labrys.control.run.final.final_reads import FinalReads
from labrys.control.run.final.healed_nodes import EndStates, HealedNodes
from labrys.control.run.final.patience import Waiting
from labrys.control.run.final.recap import Recap
from labrys.control.run.final.unrecorded import Aside
from labrys.control.run.steps.journal import Journal
from labrys.control.run.steps.preload import Preload
from labrys.control.run.steps.stop import Reason, Stop
from labrys.control.run.steps.timeouts import Timeouts
from labrys.control.scenario.scenario import Scenario
from labrys.control.store.run_directory import RunDirectory

_STUCK_SHARE: Final = 0.4
"""A key is stuck if it has failed for this part of the time limit, since another was first read.
At least half of the limit is left after such a read."""


class FinalClients(NamedTuple):
    """The clients of the final reads and writes, and their history."""

    scenario: Scenario
    directory: RunDirectory
    interpreter: Interpreter
    """Adds its operations to the history."""
    unrecorded: Callable[[Callable[[Op], Op]], Interpreter]
    """Returns an interpreter that passes its operations to a function, instead of the history."""
    router: Callable[[Collection[str]], Router | None]
    """Returns the router for all nodes except the given ones."""
    recorded: Callable[[], LongHistory]
    """Returns the history so far."""
    failed_count: Callable[[], int]
    """Returns how many operations of `interpreter` have not succeeded."""
    mark: Callable[[Any, str], None]
    """Adds an operation of the nemesis to the history, given its value and its `f`."""
    clock_ns: Callable[[], int]
    sleep: Callable[[float], None]
    recap: Callable[[], Recap]
    is_scripted: bool = False
    """Whether the code of a test chose the operations and the faults."""


class Ending(msgspec.Struct, frozen=True):
    """What the final phase has found out beside the history."""

    not_recovered: NotRecovered | None = None
    end_states: EndStates = {}
    timers: dict[str, Any] = {}
    was_read: bool = False
    """Whether the final reads have begun."""
    preloaded: Preloaded = Preloaded()
    cut_short: str | None = None
    """When and why the main phase ended, if disk space or memory was running out."""
    standstills: tuple[tuple[int, int], ...] = ()
    """The times of the main phase in which labrys itself did not run."""


def final_phase(
    nodes: HealedNodes,
    clients: FinalClients | None,
    timeouts: Timeouts,
    stop: Stop,
    journal: Journal,
    preload: Preload,
    preloaded: Preloaded,
) -> Ending:
    """Wait for the recovery, read and write through `clients`, and ask the nodes what they hold.

    Errors go into the journal.
    """
    end_states: EndStates = {}
    timers: dict[str, Any] = {}
    restart = partial(_restart, nodes, clients, timeouts, stop, journal)
    has_recovered = _recover(nodes, timeouts, journal, restart)
    if has_recovered:
        with journal.step("final phase", seconds_as="final_s"):
            failed_before = clients.failed_count() if clients else 0
            after = clients and _read(nodes, clients, timeouts, stop, journal)
            if preloaded.written and nodes.failure() is None and not stop.is_set():
                journal.log_step("reading the preloaded keys")
                with _waiting_for(nodes):
                    preloaded = preload.read(preloaded, nodes.lost())
            end_states, timers = nodes.end_states(timeouts.end_s), nodes.timers()
            if clients and nodes.failure() is None and not stop.is_set():
                if clients.failed_count() > failed_before:
                    _look_for_deadlock(nodes, clients, stop)
                if after is not None and nodes.failure() is None:  # No finding will say this.
                    for line in nodes.waits_in_words([*after.silent()]):
                        journal.say(line)
    failure = None
    with journal.step("recovery"):  # The process that has the nodes may have died.
        if (failure := nodes.failure()) is not None:
            journal.log_step(f"not recovered: {', '.join(failure.nodes)}")
    was_read = has_recovered and clients is not None
    return Ending(failure, end_states, timers, was_read, preloaded, stop.detail(Reason.NO_ROOM))


def _recover(
    nodes: HealedNodes, timeouts: Timeouts, journal: Journal, restart: Callable[[], bool]
) -> bool:
    has_recovered = False
    with journal.step("recovery", seconds_as="recovery_s"):
        if not (has_recovered := nodes.recover(timeouts)):
            with _waiting_for(nodes):
                has_recovered = restart() and nodes.failure() is None
    if has_recovered:
        lost, taken_s = sorted(nodes.lost()), journal.timings["recovery_s"]
        without = f" without {', '.join(lost)}, whose files were damaged" if lost else ""
        say = journal.say if lost else journal.log_step
        say(f"recovered {taken_s:.1f} s after the faults ended{without}; starting the final reads")
    return has_recovered


def _restart(
    nodes: HealedNodes, clients: FinalClients | None, limits: Timeouts, stop: Stop, journal: Journal
) -> bool:
    writes = clients.recap().after_heal().last_write_ns if clients else {}
    if restarted := not stop.is_set() and nodes.restart_after_disk_errors(limits, writes):
        journal.say(f"restarted {', '.join(restarted)}: no service since disk errors")
    return bool(restarted)


def _read(
    nodes: HealedNodes, clients: FinalClients, timeouts: Timeouts, stop: Stop, journal: Journal
) -> AfterHeal | None:
    """Do the final reads and writes, and return what `FinalReads.read` returns."""
    clients.mark(FINAL, PHASE)
    reads = FinalReads(
        clients.scenario,
        clients.interpreter,
        recorded=clients.recorded,
        clock_ns=clients.clock_ns,
        aside=_aside(nodes, clients, timeouts, stop, journal),
        is_scripted=clients.is_scripted,
        recap=clients.recap,
    )
    lost = nodes.lost()
    with _waiting_for(nodes):
        after = reads.read(nodes.patience_s(timeouts.final_s), lost, clients.router(lost))
    if after is None or stop.is_set():
        return after
    if after.has_stopped_serving():
        nodes.has_failed(after.silent_in_words(), doubt=after.mistake() or "")
    elif stuck := after.stuck_keys(_STUCK_SHARE * timeouts.final_s * 1e9):
        nodes.has_failed(dict.fromkeys(sorted(after.answering), stuck), doubt=after.mistake() or "")
    return after


def _look_for_deadlock(nodes: HealedNodes, clients: FinalClients, stop: Stop) -> None:
    cluster = Observed(nodes.waiters, clients.unrecorded, clients.sleep, stop.is_set)
    with _waiting_for(nodes):
        deadlocked = find_deadlock(clients.scenario, clients.recorded(), cluster)
    if deadlocked:
        nodes.has_failed(deadlocked, is_deadlock=True)


def _aside(
    nodes: HealedNodes, clients: FinalClients, timeouts: Timeouts, stop: Stop, journal: Journal
) -> Aside:
    def remark(one: Remark) -> None:
        clients.mark(one.as_value(), LOG)

    patience: Waiting | None = nodes.patience
    if patience is None:
        patience = Waiting(
            clients.scenario, clients.clock_ns, clients.sleep, remark, stop.is_set, journal.say
        )
        patience.begin(Awaited.RECOVERY)
    restart = partial(_restart, nodes, clients, timeouts, stop, journal)
    return Aside(clients.unrecorded, patience, nodes.restarts, restart, remark, journal.say)


@contextmanager
def _waiting_for(nodes: HealedNodes) -> Iterator[None]:
    nodes.begin_wait()
    try:
        yield
    finally:
        nodes.end_wait()
