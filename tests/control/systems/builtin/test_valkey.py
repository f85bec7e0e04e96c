"""Where Valkey comes from, and what else differs from Redis (test_redis.py)."""

import re
from pathlib import Path

import pytest
from tests.control.nemesis.nemesis_fakes import FakeEnvironment
from tests.control.systems.programs import program

from labrys.control.errors import MachineError, UsageError
from labrys.control.scenario.resolve import resolve
from labrys.control.systems.builtin.valkey import Valkey
from labrys.control.systems.install import packages


class Netns(FakeEnvironment):
    name = "netns"


@pytest.fixture
def bin_dir(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The only folder on PATH, still empty; nothing was downloaded yet."""
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    return tmp_path / "bin"


@pytest.fixture
def asked(bin_dir: Path, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """What is downloaded from conda-forge."""
    requirements: list[str] = []

    def conda(requirement: str, otherwise: str) -> Path:
        requirements.append(requirement)
        return Path("/release")

    monkeypatch.setattr(packages, "conda", conda)
    return requirements


def test_the_usual_release_runs_where_none_is_installed(asked: list[str]) -> None:
    Valkey.fetch("netns", Valkey.parse_options({}))
    assert Valkey(Netns()).words("n1") == ["/release/bin/valkey-server"]
    assert {*asked} == {"valkey-server=9.1.0"}


def test_the_program_on_path_runs_unless_a_version_is_chosen(
    asked: list[str], bin_dir: Path
) -> None:
    program(bin_dir / "valkey-server", "exit 0")
    Valkey.fetch("netns", Valkey.parse_options({}))
    assert Valkey(Netns()).words("n1") == [str(bin_dir / "valkey-server")]
    assert asked == []
    chosen = Valkey(Netns(), options={"version": "9.0.3"})
    assert chosen.words("n1") == ["/release/bin/valkey-server"]
    assert asked == ["valkey-server=9.0.3"]


@pytest.mark.parametrize(
    ("options", "hint"),
    [
        ({}, "or install valkey-server so that it is on PATH"),
        ({"version": "9.0.3"}, "one of them[^;]*"),
    ],
)
def test_what_to_do_without_a_program_for_conda_forge(
    bin_dir: Path, options: dict[str, str], hint: str
) -> None:
    with pytest.raises(MachineError, match=f"needs micromamba or mamba or conda on PATH.*{hint}$"):
        Valkey.fetch("netns", Valkey.parse_options(options))


def test_other_environments_are_refused() -> None:
    with pytest.raises(UsageError, match="valkey runs only in netns; use --env netns"):
        resolve({"system": "valkey", "env": "docker"})


def test_its_bug_report_is_a_crash() -> None:
    line = "=== VALKEY BUG REPORT START: Cut & paste starting from here ==="
    assert any(re.search(pattern, line) for pattern in Valkey.crash_logs)
