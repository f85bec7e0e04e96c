"""Runs a `Follower` for a program that labrys has installed, on a real or a simulated node."""

import json
import shlex
from collections.abc import Collection, Sequence
from pathlib import Path, PurePosixPath
from typing import Final, Protocol

from labrys.checkers.logs.marks import GAP, LEFT_OUT, STARTED
from labrys.control.environments import process
from labrys.control.errors import ClusterError
from labrys.control.run.diagnostics.on_node import source_of
from labrys.control.run.logs import node_logs
from labrys.control.run.logs.log_follower import Follower, Marks
from labrys.control.store.files.log_files import FOLDER
from labrys.control.systems.process_system import ProcessSystem

MARKS: Final = Marks(STARTED, GAP, LEFT_OUT)
WITHIN_S: Final = 60.0
_POLL_S: Final = 0.01


class Following(Protocol):
    """The following of one node's files."""

    def end(self) -> Collection[str]:
        """Copy the last lines, and return the names of the files that were found.

        Raises ClusterError and OSError if lines may be missing.
        """


class OnNode:
    """A process on the node, which writes the copies among that node's logs."""

    def __init__(self, part: ProcessSystem, node: str, patterns: Sequence[str]) -> None:
        self._env = env = part.env
        self._node = node
        self._control = f"{env.home(node)}/{process.FOLLOWER}"
        life_file = f"{process.pid_file(env, node, part.process_name)}.life"
        words = (f"{env.log_dir(node)}/{FOLDER}", life_file, self._control, json.dumps(MARKS))
        argv = [env.python(node), "-I", "-S", "-c", source_of(node_logs, *node_logs.NEEDS), *words]
        process.start(env, node, node_logs.NAME, [*argv, *patterns], f"{self._control}.log")
        self._await(node_logs.READY)

    def end(self) -> Collection[str]:
        try:
            names: list[str] = json.loads(self._await(node_logs.ENDED, asks=node_logs.LAST))
        finally:
            process.kill(self._env, self._node, node_logs.NAME)
        return names

    def _await(self, name: str, asks: str = "") -> str:
        """Return the contents of a file of the process, once it exists. Raises ClusterError."""
        script = f"""control={shlex.quote(self._control)}
{f': >"$control/{asks}"' if asks else ""}
read -r pid _ <"$control.pid"
polls={round(WITHIN_S / _POLL_S)}
while [ ! -e "$control/{name}" ] && [ $polls -gt 0 ] && [ -e "/proc/$pid/cwd" ]; do
    polls=$((polls - 1))
    sleep {_POLL_S}
done
cat "$control/{name}" || {{ tail -n 1 "$control.log"; exit 1; }}
"""
        done = self._env.run(self._node, script, timeout_s=3 * WITHIN_S)
        if done.code:
            why = done.out.strip() or "it was killed, or did not respond"
            raise ClusterError(f"{self._node}: the process that follows log_files failed: {why}")
        return done.out


class Simulated:
    """Looks whenever the program has had a turn, which takes no simulated time."""

    def __init__(self, part: ProcessSystem, node: str) -> None:
        from labrys.control.sim.base_environment import simulated
        from labrys.control.sim.programs.machine import OwnMachine

        env = simulated(part.env)
        machine = env.machines[node]
        assert isinstance(machine, OwnMachine), "it runs a program"
        self._machine = machine
        self._patterns = [*map(PurePosixPath, part.log_files)]
        self._real: list[str] = []
        self._life: tuple[int, bool] | None = None
        self._given: set[Path] = set()
        # No file stays open, because a snapshot shares its descriptors with other runs.
        self._follower = Follower(
            self._real_patterns,
            str(machine.logs / FOLDER),
            self._now,
            MARKS,
            keeps_open=False,
            line_start=lambda: env.line_start(env.world.now_ns // 10**6),
        )
        if not machine.lives:  # `install` may have written to them.
            folders = ((each, machine.written_folder(each.parent)) for each in self._patterns)
            self._follower.skip(f"{at}/{it.name}" for it, at in folders if at and it.is_absolute())
        machine.on_turn = self._follower.look

    def end(self) -> Collection[str]:
        self._follower.look(is_last=True)
        return self._follower.matched

    def _now(self) -> tuple[int, bool]:
        return self._machine.lives, self._machine.process is None

    def _real_patterns(self) -> list[str]:
        """Return the patterns as labrys sees them. Links in them may change with each process."""
        if self._life != self._now():
            self._life, self._real = self._now(), []
            for pattern in self._patterns:
                if (folder := self._machine.written_folder(pattern.parent)) is not None:
                    self._real.append(f"{folder}/{pattern.name}")
                    given = self._machine.source_of(folder)
                    if given is not None and (older := given / pattern.name) not in self._given:
                        self._given.add(older)
                        self._follower.skip([str(older)])
        return self._real
