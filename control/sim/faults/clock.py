"""Clock faults in the simulation; see `labrys.control.nemesis.faults.clock`.

Every simulated machine has its own clock, so nothing has to be preloaded.
"""

from collections.abc import Mapping
from typing import Any, Final

from labrys.control.nemesis.faults import clock as real
from labrys.control.sim.base_environment import simulated
from labrys.control.sim.clock import Clock
from labrys.control.sim.simulator import SECOND_NS, World

_WATCH_NS: Final = SECOND_NS // 20
"""How long to measure rates."""


class SimClock(real.Clock):
    """Changes the clocks of the targets."""

    def environ(self, node: str) -> Mapping[str, str]:
        """Nothing to preload."""
        return {}

    def set_up(self) -> None:
        """Nothing to prepare."""

    def begin(self) -> None:
        """Leave the clocks alone.

        Setting them rounds their time. A run that ended before its first clock fault would then
        differ from the list of its steps, which lacks this kind.
        """

    def tear_down(self) -> None:
        """Correct all clocks."""
        for machine in simulated(self.env).machines.values():
            machine.clock.set({})

    def _put_right(self, node: str) -> str:
        simulated(self.env).awake(node).clock.set({})
        return "clock is right"

    def _set(self, node: str, settings: Mapping[str, float]) -> dict[str, Any]:
        env = simulated(self.env)
        machine = env.awake(node)
        clock, world = machine.clock, env.world
        before = _offsets(clock, world)
        clock.set(settings)
        after = _offsets(clock, world)
        strobe_ns, rates = 0, {"wall_ns": 1.0, "monotonic_ns": 1.0}
        if settings.get("strobe_ns"):
            world.sleep(settings["strobe_half_ns"] / SECOND_NS)
            strobe_ns = abs(clock.wall_ahead_ns() - after["wall_ns"])
        if settings.get("wall_drift") or settings.get("mono_drift"):
            world.sleep(_WATCH_NS / SECOND_NS)
            last = _offsets(clock, world)
            passed_ns = last["true_ns"] - after["true_ns"]
            rates = {name: 1 + (last[name] - after[name]) / passed_ns for name in rates}
        return {
            "before": before,
            "after": after,
            "wall_rate": round(rates["wall_ns"], 5),
            "monotonic_rate": round(rates["monotonic_ns"], 5),
            "strobe_ns": strobe_ns,
            "processes": int(machine.process is not None),
            "unreachable": None,
        }


def _offsets(clock: Clock, world: World) -> dict[str, int]:
    """Return how far the clocks are ahead, and the time of the reading."""
    return {
        "true_ns": world.now_ns,
        "wall_ns": clock.wall_ahead_ns(),
        "monotonic_ns": clock.monotonic_ahead_ns(),
    }
