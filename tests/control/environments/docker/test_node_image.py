"""The image recipe, as far as that needs no engine."""

import os
import signal
import subprocess
import tomllib
from collections.abc import Callable
from pathlib import Path
from unittest.mock import Mock

import pytest
import requests
from tests.whole_runs import eventually

from labrys.control.environments import wheels
from labrys.control.environments.docker import node_image as image
from labrys.control.errors import MachineError

_REPO = Path(__file__).resolve().parents[4]


def test_the_recipe_of_the_checkout_is_found() -> None:
    assert image.image_recipe() == _REPO / "docker"


def test_the_nodes_requirements_are_those_of_pyproject() -> None:
    stated = tomllib.loads((_REPO / "pyproject.toml").read_text())["project"]["dependencies"]
    assert set(wheels.requirements()) <= set(stated)
    assert len(wheels.requirements()) == 2


def test_pip_which_fetches_them_is_there_in_every_environment() -> None:
    # Those of uv have none of their own.
    stated = tomllib.loads((_REPO / "pyproject.toml").read_text())["project"]["dependencies"]
    assert any(line.startswith("pip>=") for line in stated)


def test_a_changed_recipe_or_requirement_makes_another_tag(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "Dockerfile").write_text("FROM scratch\n")
    first = image._fingerprint(tmp_path)
    assert image._fingerprint(tmp_path) == first
    (tmp_path / "Dockerfile").write_text("FROM scratch\n\n")
    second = image._fingerprint(tmp_path)
    monkeypatch.setattr(wheels, "requirements", lambda: ["msgspec>=99"])
    assert len({first, second, image._fingerprint(tmp_path)}) == 3


@pytest.mark.parametrize(
    ("system", "release"),
    [
        ({"ID": "debian", "VERSION_ID": "12", "VERSION_CODENAME": "bookworm"}, "bookworm"),
        ({"ID": "debian", "VERSION_CODENAME": "forky"}, "forky"),
        ({"ID": "debian", "VERSION_ID": "11", "VERSION_CODENAME": "bullseye"}, "trixie"),
        ({"ID": "ubuntu", "VERSION_ID": "24.04", "VERSION_CODENAME": "noble"}, "trixie"),
        ({}, "trixie"),
    ],
)
def test_nodes_have_a_release_that_runs_the_packages_of_this_machine(
    system: dict[str, str], release: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("platform.freedesktop_os_release", lambda: system)
    assert image._release() == release


@pytest.mark.integration
def test_the_stages_of_a_base_are_told_once_each(tmp_path: Path) -> None:
    script = tmp_path / "make"
    script.write_text(
        "echo I: Retrieving a; echo I: Validating a; echo I: Retrieving b; echo W: Packing what;"
        "echo I: Packing; echo content >$1"
    )
    told: list[str] = []
    image._make_rootfs(script, tmp_path / "rootfs.tar", told.append)
    assert told == ["image: base system: retrieving", "image: base system: packing"]
    assert (tmp_path / "rootfs.tar").read_text() == "content\n"


@pytest.mark.integration
def test_a_slow_stage_of_a_base_tells_its_progress(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(image, "_SAID_EVERY_S", 0.0)
    script = tmp_path / "make"
    script.write_text("echo I: Retrieving a; echo I: Validating a; echo I: Retrieving b")
    told: list[str] = []
    image._make_rootfs(script, tmp_path / "rootfs.tar", told.append)
    assert told[1:] == ["image: base system: retrieving, 2 packages so far"]


@pytest.mark.integration
def test_a_base_that_cannot_be_made_is_told_with_the_scripts_last_words(tmp_path: Path) -> None:
    script = tmp_path / "make"
    script.write_text("echo make-base-image: debootstrap needs root; exit 1")
    with pytest.raises(MachineError, match=r"cannot pull .*, and .*needs root"):
        image._make_rootfs(script, tmp_path / "rootfs.tar", print)


@pytest.mark.integration
def test_an_interrupted_base_is_given_up_at_once(tmp_path: Path) -> None:
    script = tmp_path / "make"
    script.write_text("echo $$ >$1; echo I: Retrieving; sleep 1000")

    def interrupt(line: str) -> None:
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        image._make_rootfs(script, tmp_path / "pid", interrupt)
    process = Path("/proc", (tmp_path / "pid").read_text().strip())
    eventually(lambda: not process.exists(), "the script ends")


def test_work_folders_of_dead_builds_are_removed_but_not_while_one_goes_on(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(image, "_PLACE", tmp_path)
    stale = tmp_path / "labrys-image-dead"
    (stale / "context").mkdir(parents=True)
    with image._one_at_a_time(print):
        assert image.remove_stale_work() == []
    assert image.remove_stale_work() == [str(stale)]
    assert not stale.exists()


def _break_off(*_: object) -> bool:
    raise requests.ConnectionError("the engine has gone")


@pytest.mark.parametrize(
    ("exists", "place", "said"),
    [
        (_break_off, "/var/tmp", "the engine has gone"),
        (lambda *_: False, "/nonexistent", "No such file or directory: '/nonexistent/labrys-image"),
    ],
)
def test_what_goes_wrong_on_the_way_is_the_machines_fault_and_told(
    monkeypatch: pytest.MonkeyPatch, exists: Callable[..., bool], place: str, said: str
) -> None:
    class Client:
        def close(self) -> None: ...

    monkeypatch.setattr(image, "connect", Client)
    monkeypatch.setattr(image, "exists", exists)
    monkeypatch.setattr(image, "_PLACE", Path(place))
    with pytest.raises(MachineError) as caught:
        image.ensure_image(print)
    assert said in str(caught.value)


@pytest.mark.integration
def test_the_base_script_says_how_it_is_called() -> None:
    done = subprocess.run(
        ["/bin/sh", str(_REPO / "docker" / "make-base-image")], capture_output=True, text=True
    )
    assert done.returncode == 1
    assert "usage: make-base-image" in done.stderr


@pytest.mark.integration
@pytest.mark.parametrize("number", [signal.SIGHUP, signal.SIGTERM, None])
def test_the_base_script_cleans_up_whatever_ends_it(
    tmp_path: Path, number: signal.Signals | None
) -> None:
    # None: nobody reads it any more, as when labrys was killed.
    programs = {
        "id": "echo 0",
        "debootstrap": 'touch "$4/made"; while echo I: Retrieving; do sleep 0.02; done; exit 1',
    }
    (tmp_path / "bin").mkdir()
    for name, script in programs.items():
        (tmp_path / "bin" / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / "bin" / name).chmod(0o755)
    with subprocess.Popen(
        ["/bin/sh", str(_REPO / "docker" / "make-base-image"), str(tmp_path / "rootfs.tar")],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        env={**os.environ, "PATH": f"{tmp_path}/bin:{os.environ['PATH']}", "TMPDIR": str(tmp_path)},
        start_new_session=True,
    ) as process:
        assert process.stdout is not None
        while process.stdout.readline() != b"I: Retrieving\n":
            assert process.poll() is None
        assert list(tmp_path.glob("labrys-base.*/made")) != []
        if number is not None:
            os.killpg(process.pid, number)
        process.stdout.close()
        assert process.wait(30) != 0
    assert list(tmp_path.glob("labrys-base.*")) == []


def test_docker_stays_no_python_package() -> None:
    assert not (_REPO / "docker" / "__init__.py").exists()


def test_the_base_is_pulled_without_a_login_if_the_credential_helper_is_broken(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "config.json").write_text('{"credsStore": "uninstalled"}')
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
    image._pull(client := Mock())
    client.images.pull.assert_called_once_with(image.PULLED_BASE, auth_config={})
