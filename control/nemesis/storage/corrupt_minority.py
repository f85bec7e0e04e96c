"""Damages files of a system of which only the data directory is known.

Nobody can tell here when a damaged node has all its data again, nor replace one. So at most a
minority of the nodes is damaged in the whole run, and then counts as damaged for good: a node that
refuses to start on its files, as a correct one should, stays down (see `System.damaged`). `beyond`
lifts this limit.

A flipped bit can always be detected. A truncated file, an old one, or a wrong block may look sound,
and then even a correct database may lose what only this node and slower ones had; the verdict says
so (`labrys.checkers.run.damage`).
"""

import glob
import shlex
from collections.abc import Mapping
from typing import Any, Final

from labrys.checkers.run.facts.roster import FORGETS
from labrys.control.environments.base import check, on_nodes
from labrys.control.environments.process import State
from labrys.control.environments.supervisor import next_life
from labrys.control.nemesis.events.polling import poll_state
from labrys.control.nemesis.network.grudge import majority
from labrys.control.nemesis.package import KEPT_DOWN, Outcome, Planned, each
from labrys.control.nemesis.storage.blocks import BLOCK_DAMAGES
from labrys.control.nemesis.storage.corrupt_plan import FILES, Corruption
from labrys.control.nemesis.storage.damage import FLIP, MIDDLE, RESTORE, TRUNCATE, damage
from labrys.control.systems.base import DataSystem

_COPY: Final = "data-as-it-was"
"""The copy in a node's home of the data that it had when the test began."""
_COPY_TIMEOUT_S: Final = 60.0
_ALL: Final = "*"
_START_S: Final = 1.0
"""How long a node is watched after its start: most refuse at once what they cannot read."""
_POLL_S: Final = 0.05


class CorruptMinority(Corruption):
    """Damages files of a minority; what refuses to start stays down."""

    undo_description = "restarting the database; damaged files are not repaired"
    damages = (FLIP, TRUNCATE, RESTORE, *BLOCK_DAMAGES)
    system: DataSystem

    def _files(self) -> Mapping[str, int]:
        named = [name for name in self.options.files if name not in FILES]
        return dict.fromkeys(named or [_ALL], 1)

    def settle(self, plan: Mapping[str, Any]) -> Planned:
        """Look up the leader if it is the target, and keep to a minority of the nodes."""
        planned = super().settle(plan)
        planned = Planned(planned.targets, {**planned.plan, FORGETS: True})
        if self.options.beyond:
            return planned
        nodes, damaged = self.env.nodes, self.system.damaged
        more = len(nodes) - majority(len(nodes)) - len(damaged)
        spared = [node for node in planned.targets if node not in damaged][more:]
        chosen = tuple(node for node in planned.targets if node not in spared) or tuple(
            sorted(damaged)
        )
        if not spared:
            return planned
        note = f"{', '.join(spared)} left out: only a minority is damaged in a run"
        return Planned(chosen, {**planned.plan, "nodes": list(chosen), "note": note})

    def apply(self, planned: Planned) -> Outcome:
        """Kill the targets, damage a file of each, and start them."""
        plan = planned.plan

        def strike(node: str) -> dict[str, Any] | None:
            self.kill(node)
            pattern = f"{glob.escape(self.system.data_dir(node))}/**/{plan['file']}"
            old = (self.system.data_dir(node), self._copy_of(node))
            facts = damage(self.env, node, [pattern], plan, within=MIDDLE, old=old)
            if facts is not None:
                self.system.damaged.add(node)
                facts["is_noticeable"] = plan["damage"] == FLIP
                facts["life"] = next_life(self.env, self.system.process_name, node)
            self.start(node)
            return facts

        found, errors = each(planned.targets, strike)
        observed = {node: facts for node, facts in found.items() if facts is not None}
        return Outcome(
            done={n: "nothing to damage" if f is None else "damaged" for n, f in found.items()},
            observed=observed,
            took_effect=bool(observed),
            errors=errors,
        )

    def undo(self) -> Outcome:
        """Start damaged nodes that are dead; they may refuse."""

        def start(node: str) -> str:
            if (state := self.system.state(node)) is not State.DEAD:
                return f"is {state}"
            if not self.start(node):
                return KEPT_DOWN
            state = poll_state(self.system, node, State.DEAD, _START_S, _POLL_S)
            return "refuses to start" if state is State.DEAD else f"is {state}"

        done, errors = each(sorted(self.system.damaged - {*self._left_alone}), start)
        return Outcome(done=done, errors=errors)

    def begin(self) -> None:
        """Copy the data of each node, while its process is paused."""

        def copy(node: str) -> None:
            data, there = shlex.quote(self.system.data_dir(node)), shlex.quote(self._copy_of(node))
            script = f"rm -rf {there} && if [ -e {data} ]; then cp -a {data} {there}; fi"
            self.system.pause(node)
            try:
                done = self.env.run(node, script, timeout_s=_COPY_TIMEOUT_S)
            finally:
                self.system.resume(node)
            check(node, "copying its data", done)

        on_nodes(self.env.nodes, copy)

    def tear_down(self) -> None:
        """Remove the copies."""

        def remove(node: str) -> None:
            script = f"rm -rf {shlex.quote(self._copy_of(node))}"
            check(node, "removing the copy of its data", self.env.run(node, script))

        on_nodes(self.env.nodes, remove)

    def _copy_of(self, node: str) -> str:
        return f"{self.env.home(node)}/{_COPY}"
