"""Slow CPU: a node gets only a small share of one core.

If the environment can limit the CPU of a node (`CpuLimited`), it does so. Otherwise `slower`, a
process on the node, stops and continues the database ten times a second.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from labrys.control.environments import process
from labrys.control.environments.base import CpuLimited, Environment, on_nodes
from labrys.control.errors import UsageError
from labrys.control.nemesis.aimed import AimedFault, AimedOptions
from labrys.control.nemesis.helper import Helper
from labrys.control.nemesis.package import Outcome, Planned, each
from labrys.control.nemesis.process import slower
from labrys.control.systems.base import System

PERIOD_MS: Final = 100
"""The same period as the kernel's CPU quota has."""


class SlowCpuOptions(AimedOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {slow-cpu: ...}`."""

    share: tuple[float, ...] = (0.02, 0.05, 0.2)
    """Share of one core that a node gets; each fault draws one value."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for invalid shares."""
        super().check(nodes)
        if not self.share or not all(0.01 <= one <= 0.99 for one in self.share):
            raise UsageError("share: give at least one value, each from 0.01 to 0.99 of a core")


class SlowCpu(AimedFault):
    """Limits the CPU of the targets."""

    kind = "slow-cpu"
    start_f = "slow-down"
    stop_f = "speed-up"
    undo_order = -1
    """Early: undoing other faults on a slow node takes long."""
    strike_order = 4
    """Late, for the same reason."""
    mechanism = "cgroup quota, or repeated SIGSTOP and SIGCONT"
    evidence = "how often the database had to wait for CPU"
    undo_description = "removing the quota, stopping the helper"
    needs_process = True
    is_one_per_node = True
    options_type = SlowCpuOptions
    _drawn_option = "share"

    def __init__(self, env: Environment, system: System, options: SlowCpuOptions) -> None:
        super().__init__(env, system, options)
        self._limited: CpuLimited | None = env if isinstance(env, CpuLimited) else None
        self._slower = Helper(env, "slower", slower.__file__)
        self._waits: dict[str, int] = {}
        """By limited node: how often it had been throttled before the fault."""

    def apply(self, planned: Planned) -> Outcome:
        """Slow the targets down, in parallel."""
        share = planned.plan["share"]

        def slow_down(node: str) -> str:
            if self._limited is not None:
                self._waits[node] = self._limited.limit_cpu(node, share)
            else:
                self._let_go(node)
                pid_file = process.pid_file(self.env, node, self.system.process_name)
                self._slower.start(node, pid_file, str(share), str(PERIOD_MS))
            return f"limited to {share:g} of a core"

        done, errors = each(planned.targets, slow_down)
        return Outcome(done=done, errors=errors)

    def undo(self) -> Outcome:
        """Remove the limits of all nodes; the outcome has how often they were throttled."""
        found, errors = each(self._undone_nodes, self._let_go)
        observed = {node: facts for node, facts in found.items() if facts}
        return Outcome(
            done={node: "CPU not limited" for node in found},
            observed=observed,
            took_effect=any(facts["stops"] > 0 for facts in observed.values()),
            errors=errors,
        )

    def set_up(self) -> None:
        """Undo what an earlier run may have left, and upload the program to every node."""

        def prepare(node: str) -> None:
            self._let_go(node)
            if self._limited is None:
                self._slower.install(node)

        on_nodes(self.env.nodes, prepare)

    def tear_down(self) -> None:
        """Remove all limits and processes."""
        on_nodes(self.env.nodes, self._let_go)

    def _let_go(self, node: str) -> Mapping[str, Any]:
        """Remove the limit of one node; return how often it was throttled, if it was limited."""
        if self._limited is not None:
            waits = self._limited.limit_cpu(node, None)
            before = self._waits.pop(node, None)
            return {} if before is None else {"stops": waits - before}
        try:
            return self._slower.stop(node)
        finally:
            process.go_on(self.env, node, self.system.process_name)
