"""Graceful restarts, as in a deployment: SIGTERM, a grace period, SIGKILL, and a new start."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, Final, cast

from labrys.checkers.logs.marks import KILLED
from labrys.control.base.node_names import role_of
from labrys.control.environments.process import State
from labrys.control.environments.supervisor import supervisor_of
from labrys.control.nemesis.events.event_options import EventOptions
from labrys.control.nemesis.events.events import REQUEST, TIME
from labrys.control.nemesis.events.polling import poll_health
from labrys.control.nemesis.faults.kill import Kill
from labrys.control.nemesis.package import KEPT_DOWN, Outcome, Planned, deal, each
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.stack import classes_of, parts_of

TOGETHER, ROLLING = "together", "rolling"
_HEALTHY_WITHIN_S: Final = 10.0
"""How long a rolling restart waits for a node, unless the system asks for more time."""
_LINGERS_AFTER_S: Final = 1.0


class RestartOptions(EventOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {restart: ...}`."""

    modes: tuple[str, ...] = (TOGETHER, ROLLING)
    """The modes, which take turns. `together` stops all targets, and starts them when the fault
    ends. `rolling` restarts one target at a time, and waits until it is healthy."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for an unknown mode."""
        super().check(nodes)
        self._check_words("modes", (TOGETHER, ROLLING))


class Restart(Kill):
    """Stops the targets gracefully, as `docker stop` does, and starts them again."""

    kind = "restart"
    start_f = "stop-gracefully"
    stop_f = "start-stopped"
    mechanism = "SIGTERM to the main process, and SIGKILL after the grace period"
    evidence = "state and exit code of the process"
    options_type = RestartOptions
    _mix = (TIME, REQUEST, REQUEST)
    within_s = 3600.0
    """Each node has its own limits, and a compose file can make them long."""
    system: ProcessSystem
    options: RestartOptions
    _stop_began_s: float | None = None
    """When the nodes that are stopping now were asked to."""

    @classmethod
    def is_survived_by(cls, system: type) -> bool:
        """A program that may be killed at any moment may also be asked to stop."""
        kinds = getattr(system, "survives_faults", None)
        return kinds is None or cls.kind in kinds or Kill.kind in kinds

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the targets, the event and the mode."""
        mode = deal([(mode,) for mode in self.options.modes], turn, f"{seed}/mode")
        return super().plan(turn, seed) | {"mode": mode}

    @contextmanager
    def at_event(self, planned: Planned) -> Iterator[dict[str, Any]]:
        """Let the program continue after the event, because it has to handle the signal."""
        with super().at_event(planned) as at:
            pass
        yield at

    def apply(self, planned: Planned) -> Outcome:
        """Stop the targets. A rolling restart ends at the first node that stays unhealthy."""
        is_rolling = planned.plan["mode"] == ROLLING
        observed: dict[str, dict[str, Any]] = {}
        errors: dict[str, str] = {}
        for nodes in self._batches(planned.targets, is_rolling=is_rolling):
            found, failed = each(nodes, self._restart if is_rolling else self._stop)
            self._stop_began_s = None
            observed |= found
            errors |= failed
            if is_rolling and (failed or any(facts["problem"] for facts in found.values())):
                break
        return Outcome(
            done={node: _in_words(facts) for node, facts in observed.items()},
            observed=observed,
            took_effect=any(facts["before"] is not State.DEAD for facts in observed.values()),
            errors=errors,
        )

    def is_lingering(self) -> bool:
        """Whether a node is slow to stop, and may be waiting for the end of its grace period."""
        began_s = self._stop_began_s
        return began_s is not None and self.system.monotonic_s() - began_s > _LINGERS_AFTER_S

    def _batches(self, targets: Sequence[str], *, is_rolling: bool) -> list[Sequence[str]]:
        """Return the nodes that stop at once. As in Compose, a role stops before those it needs."""
        parts = reversed(parts_of(self.system))
        roles = [[node for node in targets if node in part.nodes] for part in parts]
        return [[node] for role in roles for node in role] if is_rolling else [*filter(None, roles)]

    def _stop(self, node: str) -> dict[str, Any]:
        system, code = self.system, None
        before, began_s = system.state(node), system.monotonic_s()
        self._stop_began_s = began_s
        self.down.keep(node, self.kind)
        system.resume(node)  # As Docker does; a paused process could not handle the signal.
        its_class = classes_of(type(system)).get(role_of(node), type(system))
        if cast(Any, its_class).stop is ProcessSystem.stop:
            code = supervisor_of(self.env, system.process_name).stop(node)
        else:  # The system's file has its own way to stop the program.
            system.stop(node)
            system.kill(node)
        return {
            "before": before,
            "exit_code": code,
            "stop_s": round(system.monotonic_s() - began_s, 3),
            "grace_ran_out": code == KILLED and not self.down.is_kept(node, self.kind),
        }

    def _restart(self, node: str) -> dict[str, Any]:
        facts = self._stop(node)
        self._stop_began_s = None
        if not self.start(node):
            return facts | {"problem": KEPT_DOWN}
        within_s = max(_HEALTHY_WITHIN_S, self.system.healthy_within_s)
        return facts | {"problem": poll_health(self.system, node, within_s)}


def _in_words(facts: Mapping[str, Any]) -> str:
    if facts["before"] is State.DEAD:
        words = "was already down"
    elif facts["grace_ran_out"]:
        words = f"killed when the grace period ran out after {facts['stop_s']:.1f} s"
    else:
        words = "stopped gracefully"
    return f"{words}; {facts['problem'] or 'restarted'}" if "problem" in facts else words
