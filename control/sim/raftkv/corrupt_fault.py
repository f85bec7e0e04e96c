"""Damage to the files of simulated nodes: see `nemesis.faults.corrupt` and `damage`."""

from collections.abc import Mapping, Sequence
from typing import Any

from labrys.control.environments.base import Environment
from labrys.control.nemesis.faults.corrupt import Corrupt
from labrys.control.nemesis.storage import damage
from labrys.control.nemesis.storage.blocks import wrong_block
from labrys.control.nemesis.storage.corrupt_plan import CorruptOptions
from labrys.control.sim.raftkv.environment import SimEnvironment
from labrys.control.systems.base import FileSystem


class SimCorrupt(Corrupt):
    """Damages the files of dead nodes and starts them; the undo replaces those that refuse."""

    def __init__(self, env: Environment, system: FileSystem, options: CorruptOptions) -> None:
        super().__init__(env, system, options)
        self._marks: dict[str, str] = {}

    def _change_file(
        self, node: str, patterns: Sequence[str], plan: Mapping[str, Any], within: float
    ) -> dict[str, Any] | None:
        assert isinstance(self.env, SimEnvironment), f"{self.env} has no disks in memory"
        machine = self.env.awake(node)
        disk = machine.disk
        paths = disk.matching(patterns)
        if "block" in plan:
            paths = [path for path in paths if _block(disk.names_now[path].content, plan, within)]
        if not paths:
            return None
        machine.is_intact = False
        if "cut_percent" in plan:  # flipped bits, unlike truncation, must be detected
            machine.watch.excuse(node)
        path = paths[int(plan["which"] * len(paths))]
        return {
            "file": str(path),
            **disk.change(path, lambda content: damaged(content, plan, within)),
        }

    def _mark(self, node: str, why: str) -> None:
        self._marks[node] = f"{self._marks.get(node, '')}{why}\n"

    def _unmark(self, node: str) -> None:
        self._marks.pop(node, None)

    def _mark_of(self, node: str) -> str:
        return self._marks.get(node, "").strip()


def _block(
    content: bytearray, plan: Mapping[str, Any], within: float
) -> tuple[dict[str, int], bytes] | None:
    return wrong_block(bytes(content), b"", int(len(content) * within), plan)


def damaged(content: bytearray, plan: Mapping[str, Any], within: float) -> dict[str, Any]:
    """Damage the content of a file as the program in `damage` does, with the same result."""
    size = len(content)
    changed: dict[str, Any] = {"size_bytes": size}
    if "cut_percent" in plan:
        cut = min(size, max(1, round(size * plan["cut_percent"] / 100)))
        del content[size - cut :]
        return changed | {"cut_bytes": cut}
    if "block" in plan and (block := _block(content, plan, within)):
        facts, wrong = block
        content[facts["offset"] : facts["offset"] + len(wrong)] = wrong
        return changed | facts
    span = max(1, int(size * within))
    flips = sorted(
        {(int(at * span), bit) for at, bit in zip(plan["at"], plan["bits"], strict=True)}
    )
    changes = []
    for offset, bit in flips:
        before = content[offset]
        content[offset] ^= 1 << bit
        changes.append({"offset": offset, "before": before, "after": content[offset]})
    return changed | {"bits": len(changes), "changes": changes[: damage.CHANGES_LISTED_MAX]}
