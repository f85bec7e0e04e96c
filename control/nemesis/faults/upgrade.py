"""Upgrades: some nodes run another version for a while, beside those that were not upgraded.

One node after the other is stopped, gets the other version, and is awaited before the next one, as
in a rolling upgrade. The undo brings all nodes back in the same way.
"""

import random
from collections.abc import Iterable, Mapping
from typing import Any, Final

from labrys.control.errors import ClusterError, UsageError
from labrys.control.nemesis.aimed import AimedFault, AimedOptions
from labrys.control.nemesis.events.polling import poll_health
from labrys.control.nemesis.package import KEPT_DOWN, Outcome, Planned
from labrys.control.systems.process_system import ProcessSystem

OPTION: Final = "version"
"""The option of a system that such a fault changes."""
HEALTHY_TIMEOUT_S: Final = 10.0
"""How long a node may take until it is healthy, before the next one is stopped."""


class UpgradeOptions(AimedOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {upgrade: ...}`."""

    to: tuple[str, ...] = ()
    """The versions to change to; each fault draws one. Older ones are possible, too."""
    targets: tuple[str | tuple[str, ...], ...] = ("one", "minority", "majority")
    back: bool = True
    """Whether the nodes return to the version of the test when the fault ends. Not every database
    can read what a newer version wrote."""


class Upgrade(AimedFault):
    """Upgrades or downgrades the targets, one after the other."""

    kind = "upgrade"
    start_f = "upgrade"
    stop_f = "downgrade"
    undo_order = 3
    """After the network and processes: each node has to become healthy."""
    strike_order = 1
    mechanism = "installing another version and restarting"
    evidence = "the version that the node reports, or its health check if it reports none"
    undo_description = "reinstalling the original version"
    options_type = UpgradeOptions
    choices = "to"
    needs_process = True
    is_one_per_node = True
    within_s = 3600.0
    """Each node has its own limits."""
    system: ProcessSystem
    options: UpgradeOptions

    @classmethod
    def refusal(cls, system: type[ProcessSystem], given: Mapping[str, Any]) -> str | None:
        """See `FaultPackage`; also for versions that the system does not accept."""
        reason = super().refusal(system, given)
        if reason is not None:
            return reason
        if OPTION not in system.option_names():
            return f"{system.__name__} has no option {OPTION}"
        versions = given.get("to") or ()
        if not versions:
            return "specify the target version, e.g. upgrade:2.12.2"
        try:
            for version in versions:
                system.parse_options({OPTION: version})
        except UsageError as error:
            return str(error)
        return None

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the targets and the version."""
        to = random.Random(f"{seed}/to/{turn}").choice(self.options.to or ("",))
        return {"to": to, **super().plan(turn, seed)}

    def apply(self, planned: Planned) -> Outcome:
        """Upgrade the targets, until one of them does not become healthy."""
        return self._change(planned.targets, planned.plan["to"])

    def undo(self) -> Outcome:
        """Bring all nodes back to the version of the test, unless they are to stay."""
        if not self.options.back:
            return Outcome()
        nodes = [node for node in self.system.other_versions if node not in self._left_alone]
        outcome = self._change(nodes, None)
        return Outcome(done=outcome.done, errors=outcome.errors)

    def _change(self, nodes: Iterable[str], version: str | None) -> Outcome:
        """Change the version of one node after the other; None: that of the test."""
        word = version or str(self.system.options[OPTION] or "its own version")
        done: dict[str, str] = {}
        observed: dict[str, Any] = {}
        errors: dict[str, str] = {}
        for node in tuple(nodes):
            before = self.system.running_version(node)
            try:
                self.down.keep(node, self.kind)
                self.system.stop(node)
                self.system.change_version(node, version)
                problem = (
                    poll_health(self.system, node, HEALTHY_TIMEOUT_S)
                    if self.start(node)
                    else KEPT_DOWN
                )
            except ClusterError as error:
                errors[node] = str(error).removeprefix(f"{node}: ")
            else:
                after = self.system.running_version(node)
                observed[node] = {"before": before, "after": after, "is_healthy": problem is None}
                done[node] = f"runs {word}" if problem is None else f"{word}: {problem}"
            if version is not None and (node in errors or problem is not None):
                break  # as in a real upgrade; an undo has to reach all nodes
        took_effect = any(
            seen["is_healthy"] if seen["after"] is None else seen["after"] != seen["before"]
            for seen in observed.values()
        )
        return Outcome(done, observed, took_effect, errors)
