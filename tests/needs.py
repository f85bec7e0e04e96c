"""What a test can require with `pytest.mark.integration(needs=...)`, and how to probe for it."""

import os
from collections.abc import Callable
from functools import cache

import pytest
from tests import sshd_program
from tests.checkers import corpus

from labrys.control.environments import netns
from labrys.control.environments.docker import environment as docker
from labrys.control.environments.docker.containers import compose
from labrys.control.nemesis import shim
from labrys.control.nemesis.disks import layer
from labrys.control.sim.containers import requirements as simulated_containers
from labrys.control.sim.native import requirements as native
from labrys.control.sim.programs import requirements as simulator

WITHOUT = "LABRYS_TESTS_WITHOUT"
"""This variable lists the requirements that the machine is known to lack, separated by commas."""


def _browser() -> str | None:
    from tests.browser.chromium import find_chromium  # Playwright is slow to import.

    return None if find_chromium() else "there is no Chromium; `make tools` installs it"


def _compose() -> str | None:
    words = compose.command()
    is_there = words is not None and not compose.is_old(words)
    return None if is_there else "there is no Compose v2; `make tools` installs it"


def _corpus() -> str | None:
    if corpus.EXPECTED.exists():
        return None
    return f"there are no histories in {corpus.FOLDER}; LABRYS_SHARED names the folder above it"


_PROBES: dict[str, Callable[[], str | None]] = {
    "browser": _browser,
    "compiler": lambda: None if shim.compiler() else "there is no C compiler",
    "compose": _compose,
    "corpus": _corpus,
    "docker": docker.probe,
    "fuse": lambda: layer.obstacle("netns"),
    "native": lambda: obstacle("simulator") or native.obstacle(),
    "netns": netns.probe,
    "simulated-containers": lambda: obstacle("native") or simulated_containers.obstacle(),
    "simulator": simulator.obstacle,
    "sshd": sshd_program.obstacle,
}


class KnownLack(pytest.skip.Exception):
    """A skip that is never turned into a failure."""


def of(item: pytest.Item) -> list[str]:
    """Return the requirements in all `integration` marks of a test."""
    names = []
    for mark in item.iter_markers("integration"):
        assert {*mark.args, *mark.kwargs} <= {"needs"}, "write integration(needs=...)"
        needs = mark.kwargs.get("needs", ())
        names += [needs] if isinstance(needs, str) else needs
    return names


@cache
def obstacle(name: str) -> str | None:
    """Return why this machine does not meet a requirement, or None."""
    assert name in _PROBES, f"unknown requirement {name!r}; choose from {', '.join(_PROBES)}"
    return _PROBES[name]()


def require(*names: str) -> None:
    """Skip the test if a requirement is missing. In CI, fail it instead.

    `conftest.py` calls this for the marks. A helper calls it if its arguments decide what it needs.
    """
    # The corpus is not part of the repository, so no script can provide it.
    known = {"corpus", *os.environ.get(WITHOUT, "").split(",")}
    missing = {name: f"needs {name}: {obstacle(name)}" for name in names if obstacle(name)}
    for name in sorted(missing.keys() & known):
        raise KnownLack(missing[name])
    for name, reason in missing.items():
        if os.environ.get("CI") == "true":
            pytest.fail(f"{reason} (to skip it in CI, add {name} to {WITHOUT})", pytrace=False)
        pytest.skip(reason)
