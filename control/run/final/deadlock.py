"""Decides whether an operation that hangs after the recovery has met a deadlock.

The operation is sent again, outside the history, between looks at the nodes' threads. It is a
deadlock if these requests add threads that wait without a deadline at one place, and if none of the
threads there has moved long afterwards. Idle workers also wait without a deadline, but requests do
not add to them. The waiters of a slow server take turns, or the thread that they wait for is seen
to be at work.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable
from typing import Final, NamedTuple

from labrys.checkers.history import FINAL
from labrys.checkers.long.long_history import LongHistory
from labrys.checkers.op import Op, OpType
from labrys.checkers.promises.promise import call_text
from labrys.checkers.run.facts.hangs import Hang, find_hang, is_response, may_have_hang
from labrys.checkers.text import counted
from labrys.control.clients.interpreter import Interpreter
from labrys.control.run.diagnostics.waiters import Place, Waiter
from labrys.control.scenario.scenario import Scenario
from labrys.workloads import generator
from labrys.workloads.registry import WORKLOADS

_TRIES: Final = 3
_WAITERS_MIN: Final = 2
_SIMULATED_WAIT_S, _REAL_WAIT_S = 60, 30
"""How long the waiters get to move, besides the time that the final operations have taken."""
_MAY_BLOCK: Final = frozenset({"lock", "log", "messages", "mixed", "queue", "watch"})
"""The built-in workloads whose operations a system may implement by waiting."""


class Observed(NamedTuple):
    """The cluster of a run, or of a test with the fixture."""

    waiters: Callable[[], Iterable[Waiter]]
    interpreter: Callable[[Callable[[Op], Op]], Interpreter]
    """Returns an interpreter that passes its operations to a function, instead of the history."""
    sleep: Callable[[float], None]
    is_stopped: Callable[[], bool] = bool


def find_deadlock(scenario: Scenario, history: LongHistory, cluster: Observed) -> dict[str, str]:
    """Return what is wrong with each deadlocked node. Call it after the last recorded operation."""
    workload = scenario.workload
    if not may_have_hang(history.since_phase(FINAL), scenario.declared.promise):
        return {}
    hang = find_hang(
        ((each, history.phases.of(each.call)) for each in history.operations()),
        workload.has_no_effect,
        scenario.declared.promise,
        never_blocks=WORKLOADS.get(workload.name) is workload and workload.name not in _MAY_BLOCK,
    )
    if hang is None or not (first := _waiting(cluster)) or _responds(scenario, cluster, hang):
        return {}
    second = _waiting(cluster)
    suspects = [place for place in second if _is_suspect(hang, place, first[place], second[place])]
    if not suspects:
        return {}
    usual_s = _SIMULATED_WAIT_S if scenario.backend.is_simulated else _REAL_WAIT_S
    wait_s = max(usual_s, round(scenario.system.healthy_within_s))
    for _ in range(wait_s):
        if cluster.is_stopped():
            return {}
        cluster.sleep(1)
    last = _waiting(cluster)
    stuck = [place for place in suspects if second[place] <= last[place]]
    if not stuck or _responds(scenario, cluster, hang):
        return {}
    stuck.sort(key=lambda place: len(second[place]))  # a node is named with its longest queue
    return {place.node: _in_words(hang, place, len(second[place]), wait_s) for place in stuck}


def _waiting(cluster: Observed) -> defaultdict[Place, set[str]]:
    found: defaultdict[Place, set[str]] = defaultdict(set)
    for waiter in cluster.waiters():
        found[waiter.place].add(waiter.thread)
    return found


def _is_suspect(hang: Hang, place: Place, before: set[str], after: set[str]) -> bool:
    """Whether the threads at a place, before and after more requests, account for the hang."""
    if len(before) < _WAITERS_MIN or not before <= after:
        return False
    has_grown = len(after) > len(before)
    # A bounded pool of threads may be used up already, and then adds no waiters.
    return (has_grown and place.is_lock) if hang.may_wait else (has_grown or place.is_lock)


def _responds(scenario: Scenario, cluster: Observed, hang: Hang) -> bool:
    """Send the operation a few more times, and return whether it got any response."""
    invoke, completions = hang.invoke, []

    def record(op: Op) -> Op:
        if op.type is not OpType.INVOKE:
            completions.append(op)
        return op

    again = generator.repeat(generator.template(invoke.f, invoke.value, key=invoke.key))
    cluster.interpreter(record).run(
        generator.on_threads([0], generator.limit(_TRIES, again)),
        without={*scenario.client_nodes} - {invoke.node},
    )
    return any(is_response(end, scenario.declared.promise) for end in completions)


def _in_words(hang: Hang, place: Place, count: int, wait_s: int) -> str:
    invoke = hang.invoke
    call = call_text(invoke.f, invoke.value) if isinstance(invoke.value, dict) else invoke.f
    of_key = "" if invoke.key is None else f" on {invoke.key}"
    return (
        f"{call}{of_key} got no response in {hang.tries + 2 * _TRIES} tries, and "
        f"{counted(count, 'thread')} stayed blocked for {wait_s} s {place.where}"
    )
