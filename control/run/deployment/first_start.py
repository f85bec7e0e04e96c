"""Crashes a program during its first start, in which it creates its files or migrates its schema.

That start is part of the set-up, so these kills come before the main phase, and outside of its
schedule. They are in the history and the ledger like any other fault.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

from msgspec.structs import replace

from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.run.liveness import NotRecovered
from labrys.control.errors import NotHealthyError, UsageError
from labrys.control.nemesis.events import events
from labrys.control.nemesis.faults.kill import Kill
from labrys.control.nemesis.timing.episodes.aiming import Aiming, Plan, between
from labrys.control.run.deployment.deployment import Deployment
from labrys.control.spec.spec import stream
from labrys.control.systems.base import KeepsData
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.stack import as_written, dependencies_of
from labrys.workloads.generator import template

_CRASHES_MAX: Final = 4
"""Each restart gets further than the last, so several crashes reach the end of a long migration."""
_WITHIN_S: Final = 3.0
"""How long a crash waits for its event."""
_DELAY_S: Final = (0.05, 1.5)
"""From a start to a crash, where labrys sees no events."""
_DOWN_S: Final = 0.05
_EXITS_WITHIN_S: Final = 30.0
"""After a crash, a program may clean up and exit once, as it may after any other fault."""
_NOT_STARTED: Final = "set-up"
"""What keeps the nodes of later roles down, since the undo of a kill starts every dead node."""
_WITHOUT_CONTROL: Final = "on real nodes, labrys does not repeat that start without the crash"


class FirstStart:
    """The crashes in the set-up of one run."""

    def __init__(self, deployment: Deployment, record: Callable[[Op], object]) -> None:
        self._deployment = deployment
        self._stage = deployment.stage
        self._spec = deployment.scenario.spec
        self._record = record
        self._crashed_s: float | None = None

    @property
    def has_crashed(self) -> bool:
        """Whether a start has been interrupted."""
        return self._crashed_s is not None

    def interrupt(self, part: ProcessSystem, later_nodes: Sequence[str]) -> None:
        """Crash a role that has just been started, if the test asks for that."""
        kill = next((each for each in self._stage.packages if each.kind == Kill.kind), None)
        if not isinstance(kill, Kill):
            return
        for node in later_nodes:
            kill.down.keep(node, _NOT_STARTED)
        for fault in self._spec.fault_plan:
            if not (fault.plan and events.is_in_first_start(fault.plan)):
                continue
            if {*fault.plan.get("nodes", ())} & {*part.nodes}:
                self._crash(kill, fault.plan)
        if kill.in_first_start and part is as_written(self._stage.system):
            self._draw_crashes(kill, part)
        kill.down.release(_NOT_STARTED)

    def failure(self, error: NotHealthyError) -> NotRecovered:
        """Describe nodes that have not become healthy after the crashes."""
        assert self._crashed_s is not None, "only then is the start to blame"
        return NotRecovered(
            dict(error.nodes),
            round(self._deployment.patience.now_s - self._crashed_s, 3),
            (_WITHOUT_CONTROL,) * self._stage.is_real,
            error.logs,
            is_first_start=True,
        )

    def _draw_crashes(self, kill: Kill, part: ProcessSystem) -> None:
        assert self._spec.seed is not None, "only a resolved spec can be run"
        rng = stream(self._spec.seed, events.FIRST_START)
        aiming = Aiming(rng, f"{self._spec.seed}/{events.FIRST_START}")
        if not aiming.can_hit(kill, part.nodes):
            raise UsageError(
                f"faults: kill: first_start: the targets leave out {', '.join(part.nodes)}, whose "
                "first start it interrupts; change the targets, or remove first_start"
            )
        seen = [*self._events(kill, part)]
        for _ in range(_CRASHES_MAX):
            event = rng.choice(seen or [events.TIME])
            if (plan := aiming.next_plan(kill, part.nodes)) is None:
                return
            plan = aiming.during(events.FIRST_START, kill, plan, event, _WITHIN_S)
            if not seen:
                plan[events.DELAY] = round(between(rng, _DELAY_S), 3)
            if not self._crash(kill, plan).get("has_event"):
                return

    def _events(self, kill: Kill, part: ProcessSystem) -> Iterator[str]:
        """Yield the events that a first start may have, and that labrys can see."""
        if isinstance(part, KeepsData) and events.FILE in kill.watches:
            yield events.FILE
        if dependencies_of(self._stage.system) and events.CALL in kill.watches:
            yield events.CALL

    def _crash(self, kill: Kill, plan: Plan) -> Mapping[str, Any]:
        """Kill and restart a node, and return what the kill did."""
        if delay_s := plan.get(events.DELAY):
            self._stage.sleep(delay_s)
        done = self._invoke(template(kill.start_f, plan))
        self._stage.sleep(_DOWN_S)
        self._invoke(template(kill.stop_f))
        if done.get("bit"):
            self._crashed_s = self._deployment.patience.now_s
            for node in plan["nodes"]:
                self._deployment.supervisor.expect_exit(node, _EXITS_WITHIN_S)
        return done

    def _invoke(self, op: Op) -> Mapping[str, Any]:
        op = replace(op, type=OpType.INFO, process=NEMESIS, time=self._stage.clock_ns())
        self._record(op)
        done = self._deployment.nemesis.invoke(op)
        self._record(replace(done, time=self._stage.clock_ns()))
        return done.value or {}
