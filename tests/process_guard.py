"""A pytest plugin that fails a test that starts a process without the mark `integration`.

An audit hook refuses the process. It also records the attempt, because the code under test may
catch the refusal. A shared fixture that started a process counts against each test that uses it,
so the result does not depend on which test set it up. For the same reason, an unmarked test does
not get the results that labrys has cached from the processes of earlier tests.
"""

import sys
from collections.abc import Generator, Iterator
from contextlib import contextmanager
from typing import Any

import pytest

_EVENTS = {"subprocess.Popen", "os.fork", "os.forkpty", "os.posix_spawn", "os.system"}
_CACHED = {
    "labrys.control.environments.docker.containers.compose": "_version_of",
    "labrys.control.nemesis.shim": "compile_c",
    "labrys.control.sim.containers.requirements": "obstacle",
    "labrys.control.sim.native.requirements": "obstacle",
    "labrys.control.testing.marked": "default_env",
}
"""The functions that start a process only on their first call, by module."""


class ProcessGuard:
    """The plugin. It watches the setup and the call of each test."""

    def __init__(self) -> None:
        self._is_forbidden = False
        self._started: list[str] = []
        self._by_fixture: dict[pytest.FixtureDef[Any], str] = {}
        sys.addaudithook(self._audit)

    @contextmanager
    def allowed(self) -> Iterator[None]:
        """Ignore the processes of this block, which prepares the whole session."""
        before = self._is_forbidden, self._started
        self._is_forbidden, self._started = False, []
        try:
            yield
        finally:
            self._is_forbidden, self._started = before

    def _audit(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event in _EVENTS:
            self._started.append(str(arguments[1]) if event == "subprocess.Popen" else event)
            if self._is_forbidden:
                _fail(self._started[-1])

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef: pytest.FixtureDef[Any]) -> Generator[None, Any, Any]:
        count = len(self._started)
        try:
            return (yield)
        finally:
            if fixturedef.scope != "function" and len(self._started) > count:
                self._by_fixture[fixturedef] = self._started[count]

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_setup(self, item: pytest.Function) -> Generator[None]:
        with self._watching(item):
            return (yield)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self, item: pytest.Function) -> Generator[None]:
        with self._watching(item):
            return (yield)

    @contextmanager
    def _watching(self, item: pytest.Function) -> Iterator[None]:
        is_forbidden = not any(map(item.get_closest_marker, ("integration", "nightly")))
        self._is_forbidden, self._started = is_forbidden, []
        for module, name in _CACHED.items() if is_forbidden else ():
            getattr(getattr(sys.modules.get(module), name, None), "cache_clear", lambda: None)()
        try:
            yield
        finally:
            self._is_forbidden = False
            used = item._request._fixture_defs.values()
            shared = [self._by_fixture[each] for each in used if each in self._by_fixture]
            if is_forbidden and (started := self._started or shared):
                _fail(started[0])


def _fail(command: str) -> None:
    pytest.fail(f"a test that starts a process needs pytest.mark.integration: {command[:200]}")
