"""The passing of time: its options and plans. `labrys.control.sim.aging` carries it out."""

import random
from collections.abc import Mapping, Sequence
from typing import Any, Final

from labrys.checkers.op import Op
from labrys.control.environments.backends import backend_of
from labrys.control.errors import UsageError
from labrys.control.nemesis.package import FaultPackage, Options, Outcome, Planned
from labrys.control.systems.roles.stack import classes_of
from labrys.workloads.promises.steering import Steering

UNTIL_TIMER: Final = "until_timer_s"
"""In a plan: time passes only until the next timer of a node that has at least this long to go."""
STEPS_MAX: Final = 20_000
_HOURS_MAX: Final = 24 * 400


class AgeOptions(Options, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {age: ...}`."""

    hours: tuple[float | str, ...] = (26.0,)
    """How many hours pass; each fault draws one value."""
    steps_max: int = STEPS_MAX
    """Skipping ends early after this many steps, which limits the CPU time of one fault."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for an invalid number of hours or steps."""
        super().check(nodes)
        if self.steps_max < 1:
            raise UsageError(f"steps_max: must be at least 1, not {self.steps_max}")
        try:
            are_valid = self.hours and all(0 < float(each) <= _HOURS_MAX for each in self.hours)
        except ValueError:
            are_valid = False
        if not are_valid:
            raise UsageError(
                f"hours: give at least one number, each above 0 and at most {_HOURS_MAX}"
            )


class Age(FaultPackage):
    """Lets hours pass on all clocks, so that data expires and long timers fire."""

    kind = "age"
    start_f = "pass-time"
    stop_f = "keep-time"
    undo_order = 2
    strike_order = 0
    """First: it waits for quiet moments, which other faults can prevent."""
    holds = 0.1
    mechanism = "advancing all clocks from one pending timer to the next"
    evidence = "the time that was skipped"
    undo_description = "nothing: time does not run backwards"
    options_type = AgeOptions
    choices = "hours"
    without = "only simulated time can be skipped; use --env sim"
    within_s = 600.0
    options: AgeOptions
    holds_clients = False
    """Whether no client may begin an operation now, because time is being skipped."""

    @classmethod
    def is_offered(cls, environment: str) -> bool:
        """Whether time is simulated."""
        return backend_of(environment).is_simulated

    @classmethod
    def is_survived_by(cls, system: type) -> bool:
        """To a program, skipped time looks like a pause of all nodes."""
        for each in classes_of(system).values() or (system,):
            survived = getattr(each, "survives_faults", None)
            is_stated = getattr(system, "keeps_data_s", None) is not None
            if not (survived is None or is_stated or {cls.kind, "pause"} & {*survived}):
                return False
        return True

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return how much time passes."""
        plan = {"hours": float(random.Random(f"{seed}/{turn}").choice(self.options.hours))}
        steps_max = self.options.steps_max
        return plan if steps_max == STEPS_MAX else plan | {"steps_max": steps_max}

    def settle(self, plan: Mapping[str, Any]) -> Planned:
        """Time passes for all nodes."""
        return Planned(targets=self.env.nodes, plan=dict(plan))

    def steer(self, steering: Steering) -> None:
        """Use this to ask the workload for fresh objects, and for their reads."""

    def see(self, op: Op, *, is_write: bool) -> None:
        """Learn that a client's operation has begun or ended."""

    def acts_on(self, planned: Planned) -> tuple[()]:
        return ()

    def undo(self) -> Outcome:
        """Do nothing."""
        return Outcome()
