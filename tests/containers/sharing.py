"""A pytest plugin for the tests that use the machine's one Docker engine.

Every run in containers begins by removing the containers of dead runs. So a test that leaves a dead
run behind, or removes such runs itself, needs the engine for itself. These tests are in the xdist
group `heal`. All other container tests share the engine.
"""

import fcntl
from collections.abc import Generator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from tests import needs


class SharedEngine:
    """A reader-writer lock between the workers of one pytest invocation."""

    def __init__(self, folder: Path | None) -> None:
        """The lock files go into `folder`. Without workers there is none, and no lock."""
        self._folder = folder
        self._held = ExitStack()
        self._is_alone = False

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_protocol(
        self, item: pytest.Item, nextitem: pytest.Item | None
    ) -> Generator[None, Any, Any]:
        """Wait for the engine before the test's timeout starts."""
        if not self._is_alone and (_heals(item) or "docker" in needs.of(item)):
            self._lock(fcntl.LOCK_EX if _heals(item) else fcntl.LOCK_SH)
        try:
            return (yield)
        finally:
            self._is_alone = _heals(item) and nextitem is not None and _heals(nextitem)
            if not self._is_alone:
                self._held.close()

    def _lock(self, how: int) -> None:
        if self._folder is None:
            return
        with (self._folder / "engine.queue").open("w") as queue:
            fcntl.flock(queue, fcntl.LOCK_EX)  # so that no reader overtakes a waiting writer
            engine = self._held.enter_context((self._folder / "engine.lock").open("w"))
            fcntl.flock(engine, how)
            self._held.callback(fcntl.flock, engine, fcntl.LOCK_UN)  # a fork may keep it open

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(
        self, item: pytest.Item, call: pytest.CallInfo[None]
    ) -> Generator[None, Any, Any]:
        """Fail a container test that is skipped although Docker answers."""
        report = yield
        is_skipped = report.skipped and not hasattr(report, "wasxfail")
        if not is_skipped or (call.excinfo and call.excinfo.errisinstance(needs.KnownLack)):
            return report
        if "docker" in needs.of(item) and needs.obstacle("docker") is None:
            report.outcome = "failed"
            report.longrepr = f"Docker answers, so this test must run. {report.longrepr[2]}"
        return report


def _heals(item: pytest.Item) -> bool:
    return any(mark.args == ("heal",) for mark in item.iter_markers("xdist_group"))
