"""Where a command starts again, and what it takes along."""

import os
import socket
import zipfile
from importlib import metadata
from pathlib import Path
from unittest.mock import MagicMock

import pytest
import yaml

from labrys.control.base.host import relaunched
from labrys.control.cli.relaunch import packages, project
from labrys.control.environments import ownership, registry, wheels
from labrys.control.environments.docker import detour as _detour
from labrys.control.environments.docker import engine, engines, environment
from labrys.control.errors import UsageError
from labrys.control.nemesis.nemesis import possible

ROOTLESS = {"SecurityOptions": ["name=rootless"]}


def engine_with(**info):
    client = MagicMock()
    client.info.return_value = {"KernelVersion": os.uname().release, **info}
    return client


@pytest.fixture
def answering(monkeypatch, tmp_path):
    """Return a function that puts an engine behind a socket, with its containers out of reach."""

    def answer(client, url=None):
        monkeypatch.setenv("DOCKER_HOST", url or f"unix://{tmp_path}/s")
        monkeypatch.setattr(engine, "connect", lambda: client)
        monkeypatch.setattr(environment, "_make_network", lambda *_: (MagicMock(), "192.0.2"))
        monkeypatch.setattr(environment, "is_near", lambda address: False)
        monkeypatch.setattr(ownership, "own_container", lambda: None)
        monkeypatch.setattr(engine, "remove", lambda *_: None)

    monkeypatch.chdir(tmp_path)
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind("s")
        listener.listen()
        monkeypatch.setattr(socket.socket, "connect", _relative(socket.socket.connect))
        yield answer
    engines._info_of.cache_clear()


def _relative(connect):
    """The whole path of a temporary folder may be too long for a socket."""
    return lambda self, path: connect(self, Path(path).name)


@pytest.mark.parametrize("env", ["docker", "containers", "attached"])
@pytest.mark.parametrize(
    ("client", "advice"),
    [
        (engine_with(**ROOTLESS), r"nsenter --target=\d+ --user"),
        (engine_with(**ROOTLESS, BuildahVersion="1.43"), "podman unshare --rootless-netns"),
        (engine_with(KernelVersion="another"), "virtual machine"),
        (engine_with(OperatingSystem="Docker Desktop"), "virtual machine"),
    ],
    ids=["rootless", "podman", "colima", "desktop"],
)
def test_an_engine_that_is_out_of_reach_is_noticed_before_anything_starts(
    answering, client, advice, env
):
    answering(client)
    with pytest.raises(relaunched.UnreachedError, match=advice):
        registry.choose(env, print)


def test_a_command_starts_again_only_once(answering, monkeypatch):
    answering(engine_with(**ROOTLESS))
    monkeypatch.setenv(relaunched.PLACE, relaunched.ENGINE)
    assert _detour.detour() is None


def test_a_remote_engine_is_refused(answering):
    answering(engine_with(KernelVersion="another"), "tcp://192.0.2.1:2375")
    assert _detour.detour() is None
    assert "on another machine" in environment.probe()


def test_podman_is_in_reach_although_its_bridge_comes_later(answering, monkeypatch):
    answering(engine_with(**ROOTLESS, BuildahVersion="1.43"))
    assert environment.probe() is not None
    monkeypatch.setenv(relaunched.PLACE, relaunched.ENGINE)
    assert environment.probe() is None


@pytest.mark.parametrize(
    ("info", "kinds"),
    [
        ({**ROOTLESS, "CgroupDriver": "systemd", "CgroupVersion": "2"}, set()),
        ({**ROOTLESS, "CgroupDriver": "systemd", "CpuCfsQuota": False}, {"slow-cpu"}),
        ({**ROOTLESS, "CpuCfsQuota": False, "BuildahVersion": "1.43"}, set()),
        ({**ROOTLESS, "CgroupDriver": "none"}, {"freeze", "oom", "slow-cpu"}),
        ({"CgroupDriver": "cgroupfs", "CgroupVersion": "1"}, set()),
    ],
)
def test_faults_that_a_rootless_engine_ignores_are_refused(answering, monkeypatch, info, kinds):
    answering(engine_with(**info))
    monkeypatch.setenv(relaunched.PLACE, relaunched.ENGINE)
    assert possible(["kill", "freeze", "oom", "slow-cpu"], "docker")[1].keys() == kinds


def test_only_the_variables_that_the_files_of_a_test_mention_are_passed(tmp_path, monkeypatch):
    files = {
        "nightly.yaml": "tests: [specs/*.yaml]",
        "specs/one.yaml": "system: ../db.py\ncompose: ../compose.yaml",
        "compose.yaml": "image: db:${OF_COMPOSE}",
        "db.py": "from helpers.login import token; os.environ['PATH']",
        "helpers/__init__.py": "",
        "helpers/login.py": "token = os.environ['OF_HELPER']",
        "deploy.py": "os.environ['OF_OTHERS']",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    names = ["OF_COMPOSE", "OF_HELPER", "OF_OTHERS", "PATH", "NO_COLOR"]
    monkeypatch.setattr(os, "environ", dict.fromkeys(names, "1"))
    monkeypatch.chdir(tmp_path)
    words = project.mentioned(["suite", "nightly.yaml"], {}, tmp_path)
    assert project.variables(words) == ["NO_COLOR", "OF_COMPOSE", "OF_HELPER"]


@pytest.mark.parametrize("name", ["my store.py", "a b/café (2).py", "it's [1].py", "bin/node"])
@pytest.mark.parametrize("by", ["word", "flag", "absolute", "spec"])
def test_the_variables_of_a_file_are_found_whatever_it_is_called(name, by, tmp_path, monkeypatch):
    (file := tmp_path / name).parent.mkdir(exist_ok=True)
    file.write_text("os.environ['OF_STORE']")
    (tmp_path / "other store.py").write_text("os.environ['OF_OTHERS']")
    (tmp_path / "a spec.yaml").write_text(yaml.safe_dump({"system": str(file)}, width=10))
    monkeypatch.chdir(tmp_path)
    word = {"word": name, "flag": f"--system=./{name}:Db", "absolute": str(file)}.get(by)
    found = project.mentioned(["test", word or "a spec.yaml"], {}, tmp_path)
    assert found & {"OF_STORE", "OF_OTHERS"} == {"OF_STORE"}


def test_the_project_is_the_repository_and_no_path_may_leave_it(tmp_path, monkeypatch):
    for name in ("repository/.git", "repository/tests", "outside"):
        (tmp_path / name).mkdir(parents=True)
    (tmp_path / "repository" / "link").symlink_to(tmp_path / "outside")
    monkeypatch.chdir(tmp_path / "repository" / "tests")
    assert project.folder_of({"runs_dir": Path("../runs")}) == tmp_path / "repository"
    for outside in (Path("../../runs"), Path("../link/runs"), ("../../outside",)):
        with pytest.raises(UsageError, match="sees only"):
            project.folder_of({"path": outside})


def test_pure_packages_are_packed_and_compiled_ones_are_downloaded(tmp_path, monkeypatch):
    asked = []
    monkeypatch.setattr(wheels, "download", lambda *arguments: asked.extend(arguments[-1]))
    needed = packages.needed(["pytest_timeout", "no_such_module"])
    assert "pytest-xdist" not in [each.name for each in needed]
    few = [each for each in needed if each.name in ("pytest-timeout", "msgspec", "pip")]
    packages.make_wheels(few, wheels.Python("3.12", "aarch64"), tmp_path / "wheels", print)
    assert {f"msgspec=={metadata.version('msgspec')}", "pip"} <= {*asked}
    (wheel,) = (tmp_path / "wheels").iterdir()
    with zipfile.ZipFile(wheel) as opened:
        assert "pytest_timeout.py" in opened.namelist()
