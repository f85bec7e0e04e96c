"""Whole runs on loopback, in the process of the test."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from tests.control.run.loopback import LoopbackEnvironment

from labrys.checkers.op import Op
from labrys.control.base.interruption import Interruption
from labrys.control.environments import process
from labrys.control.environments import registry as environments
from labrys.control.environments.process import State
from labrys.control.run.deployment import deployment
from labrys.control.run.lifecycle import RunOutcome, run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve


class Rig:
    """Runs tests in a loopback environment that stays in reach."""

    def __init__(self, runs_dir: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.runs_dir = runs_dir
        self.said: list[str] = []
        self.interruption = Interruption()
        self.fail_in: str | None = None
        self.env: LoopbackEnvironment | None = None
        monkeypatch.setattr(environments, "make", self._make)
        monkeypatch.setattr(deployment, "remove_leftovers", lambda name, say: None)

    def _make(
        self, name: str, nodes: tuple[str, ...], run_dir: Path, say: Callable[[str], None], *_: Any
    ) -> LoopbackEnvironment:
        self.env = LoopbackEnvironment(nodes, run_dir, say)
        self.env.fail_in = self.fail_in
        return self.env

    def run(
        self,
        watch: Callable[[Op], None] = lambda op: None,
        leave_cluster: bool = False,
        to_the_end: bool = True,
        **fields: Any,
    ) -> RunOutcome:
        fields = {"nodes": 3, "time_limit": 1.5, "concurrency": 3, "seed": 7, **fields}
        return run_test(
            resolve(fields),
            self.runs_dir,
            RunOptions(
                interruption=self.interruption,
                say=self.say,
                watch=watch,
                leave_cluster=leave_cluster,
                to_the_end=to_the_end,
            ),
        )

    def say(self, line: str) -> None:
        self.said.append(line)

    def stop_everything(self) -> None:
        env = self.env
        for node in env.nodes if env else ():
            assert env is not None
            process.kill(env, node, "labrys-node")

    def assert_nothing_runs(self) -> None:
        assert self.env is not None
        for node in self.env.nodes:
            assert process.state(self.env, node, "labrys-node") is State.DEAD
