"""Damages the data of nodes: flipped bits, truncated files, or all data lost.

The process is killed, its files are damaged, and it is started on what is left. No cluster survives
arbitrary damage, so these faults stay within what a correct one has to survive:

- Never more nodes are damaged than may lose their data at once. A damaged node counts until it has
  recovered all data that it ever acknowledged; until then a file in its home marks it.
- A flipped bit in the middle of a file can always be detected. The node should refuse to start on
  it. A node that starts is left alone: it claims that its data is right.
- A log that was cut between two records looks like a log to which less was written. A node that
  acknowledged the lost entries and still votes may elect a leader without them, and no correct node
  can prevent that. So the dead node is removed from the members first, and started on the rest only
  when all others know of the removal.
- A node without any data is started the way the system prescribes for that case.

The undo replaces nodes that refuse to start: removes, empties and adds them as new nodes. `beyond`
lifts these limits; then even a correct cluster may lose data.

All this needs the help of the system. For one that only says where its data is, see
`corrupt_minority`.
"""

import shlex
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar, Final

from labrys.checkers.run.facts.roster import FORGETS
from labrys.control.environments.base import Environment, check, on_nodes
from labrys.control.environments.process import State
from labrys.control.environments.supervisor import next_life
from labrys.control.errors import ClusterError, LabrysError
from labrys.control.nemesis.cluster.members import (
    CHANGE_TIMEOUT_S,
    admit,
    removable,
    replace,
    whole_nodes,
)
from labrys.control.nemesis.events.polling import poll
from labrys.control.nemesis.package import KEPT_DOWN, FaultPackage, Outcome, Planned, each
from labrys.control.nemesis.storage.blocks import BLOCK_DAMAGES
from labrys.control.nemesis.storage.corrupt_minority import CorruptMinority
from labrys.control.nemesis.storage.corrupt_plan import DAMAGES, FILES, LOSE, Corruption
from labrys.control.nemesis.storage.damage import MIDDLE, RESTORE, TRUNCATE, damage
from labrys.control.systems.base import FileSystem, KnowsFiles, lacking
from labrys.control.systems.user_code.own_file import in_words

SERVES: Final = "serves"
REFUSES: Final = "refuses to start"
_LEAVING: Final = "leaving"
"""The mark of a node whose removal was asked for, and may still happen."""
MARK: Final = "damaged"
"""The file in a node's home that marks it: it may lack data that it acknowledged."""

START_TIMEOUT_S: Final = 15.0
"""How long a node may take to read its data and either serve or refuse."""
HEAL_TIMEOUT_S: Final = 60.0
"""How long all nodes may take to recover at the end: leaders are elected and logs copied first."""
REPLACE_TIMEOUT_S: Final = 3.0
"""How long the membership change of one replacement may take while other faults wait."""
CHANGE_HEAL_TIMEOUT_S: Final = 5.0
"""How long it may take at the end, before the next attempt."""
_SETTLE_TIMEOUT_S: Final = 0.3
_POLL_S: Final = 0.05
_SAID_CHARS_MAX: Final = 300


class Corrupt(Corruption):
    """Kills nodes, damages their files and restarts them. When the fault ends, nodes that refuse to
    start are replaced."""

    undo_description = "replacing nodes that refuse to start"
    damages = (*DAMAGES, *BLOCK_DAMAGES)
    system: FileSystem
    for_others: ClassVar[type[Corruption]] = CorruptMinority
    """The form for systems that cannot replace a node."""

    @classmethod
    def of(cls, env: Environment, system: Any, options: Any) -> FaultPackage:
        """Return the form that the system supports."""
        return (cls if isinstance(system, KnowsFiles) else cls.for_others)(env, system, options)

    @classmethod
    def refusal(cls, system: type, given: Mapping[str, Any]) -> str | None:
        """See `FaultPackage`; also for damages and files that need another system."""
        reason = super().refusal(system, given)
        if reason is not None:
            return reason
        replaces = not lacking(system, KnowsFiles)
        for word in given.get("damages") or ():
            if word == (RESTORE if replaces else LOSE):
                only = "without" if replaces else "with"
                return (
                    f"{word}: this kind of damage only works for systems {only} the methods for "
                    "replacing damaged nodes (data_files, lose_data, ...)"
                )
        for word in given.get("files") or ():
            if (word in FILES) is not replaces:
                known = ", ".join(FILES) if replaces else "names with wildcards, such as '*.log'"
                return f"files: {word}: {system.__name__} has {known}"
        return None

    @classmethod
    def not_in_all(cls, system: type) -> str | None:
        """See `FaultPackage`: damage that cannot be repaired is only for those who ask for it."""
        if cls.refusal(system, {}) is None and lacking(system, KnowsFiles):
            return (
                f"{system.__name__} cannot replace damaged nodes; use --faults corrupt to inject "
                "this fault anyway"
            )
        return super().not_in_all(system)

    def _files(self) -> Mapping[str, int]:
        return {name: FILES[name] for name in self.options.files}

    def settle(self, plan: Mapping[str, Any]) -> Planned:
        """Look up the leader if it is the target, and leave out nodes that the cluster needs.

        Nodes that earlier faults damaged may recover only now, after the quiet time.
        """
        if not self.options.beyond:
            self.undo()
        planned = super().settle(plan)
        settled = {**planned.plan, FORGETS: True}
        if self.options.beyond:
            return Planned(planned.targets, settled)
        damaged = self._damaged_nodes()
        more = self._tolerated() - len(damaged)
        # Who lacks data may lose it again. Others may have recovered, and be needed, since they
        # were marked.
        again = [n for n in planned.targets if n in damaged and (more >= 0 or self._lacks_data(n))]
        spared = [node for node in planned.targets if node not in again][max(0, more) :]
        chosen = tuple(node for node in planned.targets if node not in spared)
        if chosen != planned.targets:
            why = (
                f"{', '.join(damaged)} not recovered yet"
                if damaged
                else "the cluster cannot lose a node now"
            )
            note = f"{', '.join(spared)} left out: {why}"
            settled |= {"nodes": list(chosen), "note": note}
        return Planned(chosen, settled)

    def _tolerated(self) -> int:
        return poll(self.system, self.system.tolerated_losses, _SETTLE_TIMEOUT_S, _POLL_S)

    def _damaged_nodes(self) -> list[str]:
        """Return the nodes that may lack acknowledged data, including those that do not answer."""

        def is_damaged(node: str) -> bool:
            return self._is_marked(node) or self.system.is_whole(node) is False

        found, errors = each(self.env.nodes, is_damaged)
        return [node for node in self.env.nodes if node in errors or found[node]]

    def _lacks_data(self, node: str) -> bool:
        """Whether the node certainly lacks acknowledged data now."""
        return self.system.is_whole(node) is False or REFUSES in self._mark_of(node)

    # ---- applying -----------------------------------------------------------------------------

    def apply(self, planned: Planned) -> Outcome:
        """Kill the targets, damage their files, and start them on what is left."""
        plan, targets = planned.plan, planned.targets
        if not targets:
            return Outcome(took_effect=False)
        if plan["damage"] == LOSE:
            return self._lose(targets)
        if plan["damage"] == TRUNCATE and not self.options.beyond:
            files = self.system.data_files(targets[0]).get(plan["file"])
            if files is not None and not files.end_is_checked:
                return self._truncate_outside(planned)
        return self._damage(plan, targets)

    def _lose(self, targets: Sequence[str]) -> Outcome:
        def lose(node: str) -> int:
            self._mark(node, LOSE)
            self.kill(node)
            return self.system.lose_data(node)

        lost, errors = each(targets, lose)
        return Outcome(
            done=dict.fromkeys(lost, "lost its data"),
            observed={node: {"lost_bytes": count} for node, count in lost.items()},
            took_effect=any(lost.values()),
            errors=errors,
        )

    def _truncate_outside(self, planned: Planned) -> Outcome:
        """Remove the targets from the members, truncate their files and start them."""
        members = self.system.members()
        whole = whole_nodes(self.system, self.env.nodes) - {*planned.targets}
        chosen = removable(members or (), whole, planned.targets)
        if not chosen:
            return Outcome(
                done=dict.fromkeys(planned.targets, "not damaged: no node can be removed now"),
                took_effect=False,
            )
        _, errors = each(chosen, lambda node: self._mark(node, TRUNCATE))
        killed, kill_errors = each(chosen, self.kill)
        errors |= kill_errors
        try:
            self.system.change_members(CHANGE_TIMEOUT_S, remove=tuple(killed))
            self._await_known(tuple(killed))
        except ClusterError as error:
            _, mark_errors = each(killed, lambda node: self._mark(node, _LEAVING))
            _, start_errors = each(killed, self.start)
            return Outcome(
                done=dict.fromkeys(killed, f"killed, not damaged: {error}"),
                took_effect=False,
                errors=errors | mark_errors | start_errors,
            )
        outcome = self._damage(planned.plan, tuple(killed))
        return Outcome(outcome.done, outcome.observed, outcome.took_effect, errors | outcome.errors)

    def _await_known(self, removed: Sequence[str]) -> None:
        """Wait until all others know of the removal; raises ClusterError.

        A majority is not enough: a node that missed several membership changes may win an election
        in an old configuration, with the vote of a node that lost the later ones.
        """
        waiting = [node for node in self.env.nodes if node not in removed]
        deadline = self.system.monotonic_s() + CHANGE_TIMEOUT_S
        while waiting := [n for n in waiting if not self.system.knows_removal(n, removed)]:
            if self.system.monotonic_s() >= deadline:
                raise ClusterError(f"{', '.join(waiting)} may not know of the removal yet")
            self.system.sleep(_POLL_S)

    def _damage(self, plan: Mapping[str, Any], targets: Sequence[str]) -> Outcome:
        observed, errors = each(targets, lambda node: self._damage_one(node, plan))
        found = {node: facts for node, facts in observed.items() if facts is not None}
        return Outcome(
            done={
                node: "nothing to damage" if facts is None else str(facts["started"])
                for node, facts in observed.items()
            },
            observed=found,
            took_effect=bool(found),
            errors=errors,
        )

    def _damage_one(self, node: str, plan: Mapping[str, Any]) -> dict[str, Any] | None:
        self._mark(node, plan["damage"])
        self.kill(node)
        facts = None
        for patterns, within in self._candidates(node, plan):
            facts = self._change_file(node, patterns, plan, within)
            if facts is not None:
                break
        life = next_life(self.env, self.system.process_name, node)
        started = self._start(node)
        return None if facts is None else facts | started | {"life": life}

    def _change_file(
        self, node: str, patterns: Sequence[str], plan: Mapping[str, Any], within: float
    ) -> dict[str, Any] | None:
        return damage(self.env, node, patterns, plan, within=within)

    def _candidates(
        self, node: str, plan: Mapping[str, Any]
    ) -> list[tuple[tuple[str, ...], float]]:
        """Return the file patterns to try in order, and how much of a file may be damaged.

        Not every system has every kind of file, or has a snapshot yet: then another file is
        damaged, if it detects that too.
        """
        by_kind = self.system.data_files(node)
        wanted = by_kind.get(plan["file"])
        # A log may not be truncated in place of a file that is checked as a whole.
        others = [
            files
            for files in by_kind.values()
            if files is not wanted and (plan["damage"] != TRUNCATE or files.end_is_checked)
        ]
        return [
            (files.patterns, 1.0 if files.end_is_checked or self.options.beyond else MIDDLE)
            for files in (*filter(None, [wanted]), *others)
        ]

    def _start(self, node: str) -> dict[str, str]:
        """Start a node and return whether it serves, with a line of its log."""
        end = self.system.log_end(node)
        if not self.start(node):
            return {"started": KEPT_DOWN}
        serves = self._serves(node)
        if not serves:
            self._mark(node, REFUSES)
        said = [line for line in self.system.log_since(node, end) if line.strip()] or [
            "no log output"
        ]
        return {
            "started": SERVES if serves else REFUSES,
            "said": said[0 if serves else -1][:_SAID_CHARS_MAX],
        }

    def _serves(self, node: str) -> bool:
        """Wait until a node answers (True) or its process has ended (False)."""
        deadline = self.system.monotonic_s() + START_TIMEOUT_S
        while True:
            if self.system.is_whole(node) is not None:
                return True
            state = self.system.state(node)
            if state is State.DEAD:
                return False
            if self.system.monotonic_s() >= deadline:
                raise ClusterError(
                    f"{node}: the process is {state}, but does not answer {START_TIMEOUT_S:g} s "
                    "after its start"
                )
            self.system.sleep(_POLL_S)

    # ---- undoing ------------------------------------------------------------------------------

    def undo(self) -> Outcome:
        """Start damaged nodes, and replace those that refuse to start, as far as possible now."""
        return self._recover(REPLACE_TIMEOUT_S, all_nodes=False)

    def undo_for_good(self) -> Outcome:
        """Start or replace every node, and wait until all have recovered."""
        deadline = self.system.monotonic_s() + HEAL_TIMEOUT_S
        while True:
            outcome = self._recover(CHANGE_HEAL_TIMEOUT_S, all_nodes=True)
            marked, errors = each(self.env.nodes, self._is_marked)
            waiting = [node for node, is_marked in marked.items() if is_marked]
            pending = {
                node: f"has not recovered yet: {outcome.done.get(node, '')}" for node in waiting
            }
            errors = pending | errors | outcome.errors
            if not errors or self.system.monotonic_s() >= deadline:
                return Outcome(done=outcome.done, errors=errors)
            self.system.sleep(_POLL_S)

    def _recover(self, timeout_s: float, *, all_nodes: bool) -> Outcome:
        def begin(node: str) -> str | None:
            """Start the node if this fault damaged it; return its state, None for other nodes."""
            if not self._is_marked(node) and not (
                all_nodes and self.system.state(node) is State.DEAD
            ):
                return None
            if self.down.is_kept(node, self.kind):
                return KEPT_DOWN
            if self.system.state(node) is not State.DEAD:
                return SERVES if self.system.is_whole(node) is not None else "does not answer"
            mark = self._mark_of(node)
            if REFUSES in mark:
                return REFUSES
            if {*mark.splitlines()} == {LOSE} and not all_nodes:
                # It always starts, so do not wait for it.
                return "starts without data" if self.start(node) else KEPT_DOWN
            return self._start(node)["started"]

        begun, errors = each(self._undone_nodes, begin)
        done: dict[str, str] = {}
        # One after the other: each replacement is a membership change.
        for node, what in begun.items():
            try:
                match what:
                    case "serves":
                        done[node] = self._take_back(node, timeout_s, is_last=all_nodes)
                    case "refuses to start":
                        done[node] = self._replace(node, timeout_s)
                    case str():
                        done[node] = what
            except Exception as error:  # reported by node: an undo must reach the others
                told = str(error) if isinstance(error, LabrysError) else in_words(error)
                errors[node] = told.removeprefix(f"{node}: ")
        return Outcome(done=done, errors=errors)

    def _replace(self, node: str, timeout_s: float) -> str:
        if self.system.members() is None:  # it cannot succeed, so other faults need not wait
            raise ClusterError("refuses to start, and cannot be replaced: there is no leader")
        self.down.keep(node, self.kind)
        replace(self.system, node, timeout_s)
        self.start(node)
        self._unmark(node)
        return "replaced"

    def _take_back(self, node: str, timeout_s: float, *, is_last: bool) -> str:
        mark = self._mark_of(node)
        if not mark:
            return "started"
        # A node that this fault did not remove is a member, or another fault adds it again.
        if is_last or {*mark.splitlines()} != {LOSE}:
            members = self.system.members()
            if members is None:
                return "serves; without a leader its membership is unknown"
            may_leave = _LEAVING in mark.splitlines()
            if node not in members or (may_leave and is_last):
                admit(self.system, node, timeout_s)
            elif may_leave:
                return "serves, and may still be removed"
        if not self.system.is_whole(node):
            return "serves, and is still recovering its data"
        self._unmark(node)
        return "has recovered"

    # ---- marks --------------------------------------------------------------------------------

    def set_up(self) -> None:
        """Delete the data of nodes that an earlier run damaged."""

        def clean(node: str) -> None:
            if self._is_marked(node):
                self.system.lose_data(node)
                self._unmark(node)

        on_nodes(self.env.nodes, clean)

    def tear_down(self) -> None:
        """Remove the marks."""
        on_nodes(self.env.nodes, self._unmark)

    def _mark(self, node: str, why: str) -> None:
        script = f"echo {shlex.quote(why)} >>{self._path(node)}"
        check(node, "marking it as damaged", self.env.run(node, script))

    def _unmark(self, node: str) -> None:
        check(node, "removing its mark", self.env.run(node, f"rm -f {self._path(node)}"))

    def _mark_of(self, node: str) -> str:
        """Return the damage that the node is marked with, one per line; empty: none."""
        path = self._path(node)
        # If labrys was killed while writing the mark, it may be empty.
        script = f"if [ -s {path} ]; then cat {path}; elif [ -e {path} ]; then echo unknown; fi"
        return check(node, "reading its mark", self.env.run(node, script)).strip()

    def _is_marked(self, node: str) -> bool:
        return self._mark_of(node) != ""

    def _path(self, node: str) -> str:
        return shlex.quote(f"{self.env.home(node)}/{MARK}")
