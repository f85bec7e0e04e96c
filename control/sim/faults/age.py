"""The passing of time in the simulation."""

from typing import Final

from labrys.checkers.op import Op
from labrys.control.environments.base import Environment
from labrys.control.nemesis.faults.age import STEPS_MAX, UNTIL_TIMER, Age, AgeOptions
from labrys.control.nemesis.package import Outcome, Planned
from labrys.control.sim.aging.passage import Passage
from labrys.control.sim.aging.traffic import Traffic
from labrys.control.sim.base_environment import simulated
from labrys.control.sim.simulator import SECOND_NS
from labrys.control.systems.base import System
from labrys.workloads.promises.steering import Steering

_HOUR_NS: Final = 3600 * SECOND_NS


class SimAge(Age):
    """Skips time; see `labrys.control.sim.aging.passage`."""

    def __init__(self, env: Environment, system: System, options: AgeOptions) -> None:
        super().__init__(env, system, options)
        self._traffic = Traffic()

    def steer(self, steering: Steering) -> None:
        self._traffic.steering = steering

    def see(self, op: Op, *, is_write: bool) -> None:
        self._traffic.see(op, is_write=is_write)

    def apply(self, planned: Planned) -> Outcome:
        """Let the time of the plan pass."""
        env = simulated(self.env)

        def hold_clients(is_held: bool) -> None:
            self.holds_clients = is_held

        steps_max = planned.plan.get("steps_max", STEPS_MAX)
        passage = Passage(env, self._traffic, hold_clients, self.down.supervisor, steps_max)
        length_ns = round(planned.plan["hours"] * _HOUR_NS)
        if UNTIL_TIMER in planned.plan:
            facts = passage.run_to_timer(round(planned.plan[UNTIL_TIMER] * SECOND_NS), length_ns)
        else:
            facts = passage.run(length_ns)
        words = f"{facts['skipped_s'] / 3600:.3g} hours passed"
        if facts["was_cut_short"]:
            words += "; more would have cost too much, because the program's timers need many steps"
        return Outcome(
            dict.fromkeys(env.nodes, words), {"clocks": facts}, took_effect=bool(facts["hops"])
        )
