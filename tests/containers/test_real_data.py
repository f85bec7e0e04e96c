"""The containers of a compose test see the user's data, but change only what the file shares."""

import contextlib
import json
import os
import socket
import uuid
from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.containers.compose_command import needed
from tests.containers.own_cluster import docker

from labrys.control.environments.docker.containers.from_image import ImagesEnvironment
from labrys.control.environments.docker.containers.user_cluster import ContainersEnvironment
from labrys.control.errors import UsageError
from labrys.control.spec.compose.file import cluster_of
from labrys.control.spec.spec import Spec

PLACES = ("copied", "bound", "shared")


@pytest.fixture
def real() -> Iterator[str]:
    """The name of a network, and the prefix of two volumes."""
    name = f"real-{uuid.uuid4().hex[:8]}"
    docker("network", "create", name)
    yield name
    docker("network", "rm", name)
    docker("volume", "rm", "-f", f"{name}-copied", f"{name}-shared")


def test_real_volumes_are_copied_and_real_networks_replaced(
    image: str, real: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    needed()
    folder, file = tmp_path / "folder", tmp_path / "compose.yaml"
    folder.mkdir()
    files = " ".join(f"/{place}/rows" for place in PLACES)
    bind = {"type": "none", "o": "bind", "device": str(folder)}
    service = {
        "image": image,
        "entrypoint": ["sh", "-c", f"echo test | tee -a {files}; exec sleep 600"],
        "volumes": [f"{place}:/{place}" for place in PLACES],
    }
    model = {
        "services": {"db": service},
        "volumes": {
            "copied": {"external": True, "name": f"{real}-copied"},
            "shared": {"external": True, "name": f"{real}-shared"},
            "bound": {"driver_opts": bind},
        },
        "networks": {"default": {"external": True, "name": real}},
        "x-labrys": {"shared_volumes": ["shared"]},
    }
    file.write_text(json.dumps(model))
    cluster = cluster_of(Spec(compose=str(file), services=["db"]))
    env = ContainersEnvironment(("n1",), tmp_path, print, cluster)

    def outside(script: str) -> list[str]:
        mounts = (f"{real}-copied:/copied", f"{real}-shared:/shared", f"{folder}:/bound")
        options = ("--rm", "--network=none", "--entrypoint=sh", *(f"-v{each}" for each in mounts))
        return docker("run", *options, image, "-c", script).split()

    try:
        with pytest.raises(UsageError, match=f"the external volume {real}-copied does not exist"):
            env.provision()
        outside(f"echo mine | tee {files}; chown 7 /copied /copied/rows")
        env.provision()
        db = env.programs["n1"].container
        seen = docker("exec", db.id, "sh", "-c", f"cat {files}; stat -c %u /copied /copied/rows")
        assert seen.split() == ["mine", "test"] * 3 + ["7", "7"]
        assert real not in db.attrs["NetworkSettings"]["Networks"]
    finally:
        env.destroy()
    assert outside(f"cat {files}") == ["mine", "mine", "mine", "test"]
    assert docker("volume", "ls", "-q", "--filter", f"label=labrys.run={tmp_path}") == ""
    assert f"a copy of the volume {real}-copied" in capsys.readouterr().err


def tree(folder: Path) -> dict[Path, object]:
    """Return what a change of anything below a folder would show in."""
    return {path: path.lstat().st_ctime_ns for path in (folder, *folder.rglob("*"))}


def assert_nothing_is_left(run_dir: Path) -> None:
    for kind in (("volume", "ls"), ("ps", "-a")):
        assert docker(*kind, "-q", "--filter", f"label=labrys.run={run_dir}") == ""


def test_bind_mounts_are_copies_that_overlap_like_the_originals(image: str, tmp_path: Path) -> None:
    needed()
    project, cache = tmp_path / "my $hop", tmp_path / "cache"
    run_dir = project / "runs" / "test" / "20300101T000000Z-1"
    for folder in (project / "data", project / "conf" / "spool", cache, run_dir):
        folder.mkdir(parents=True)
    for name in ("data/rows", "single", run_dir / "test.yaml", run_dir / "tested.json"):
        (project / name).write_text("mine\n")
    (project / "data").chmod(0o750)
    (project / "data/rows").chmod(0o640)
    (project / "linked").symlink_to("data")
    with socket.socket(socket.AF_UNIX) as server, contextlib.chdir(project):
        server.bind("socket")
    writer = {
        "image": image,
        "entrypoint": ["sleep", "600"],
        "volumes": [
            *(".:/app", "/app/modules", "./linked:/data", "./single:/single", "../new/deep:/new"),
            *("./conf/spool:/spool", "../cache:/cache", "./socket:/socket", "/dev/null:/null"),
        ],
    }
    reader = {**writer, "volumes": ["./data:/data:ro", "./conf:/conf:ro", "../absent:/absent:ro"]}
    model = {"services": {"a": writer, "b": reader}, "x-labrys": {"shared_volumes": ["../cache"]}}
    (file := project / "compose.yaml").write_text(json.dumps(model))
    before = tree(project)
    cluster = cluster_of(Spec(compose=str(file), services=["a", "b"]))
    env = ContainersEnvironment(("n1", "n2"), run_dir, print, cluster)

    def inside(node: str, script: str) -> list[str]:
        return docker("exec", env.programs[node].container.id, "sh", "-ec", script).split()

    try:
        env.provision()
        files = "/data/rows /single /new/rows /spool/rows /cache/rows /app/made"
        inside("n1", f"echo test | tee -a {files}; test -S /socket; test -c /null")
        assert (
            inside("n1", "cat /app/data/rows /app/single; ls /app/runs/test")
            == ["mine", "test"] * 2
        )
        assert inside("n2", "cat /data/rows /conf/spool/rows") == ["mine", "test", "test"]
        owner = inside("n1", "stat -c %u:%g /cache")[0]
        assert inside("n2", "stat -c %a,%u:%g /data /data/rows") == [f"750,{owner}", f"640,{owner}"]
        assert project / "single" in env._contents()[1]
    finally:
        env.destroy()
    assert tree(project) == before
    assert sorted(os.listdir(tmp_path)) == ["cache", "my $hop"]
    assert (cache / "rows").read_text() == "test\n"
    assert_nothing_is_left(run_dir)


def test_the_options_of_an_image_mount_copies(image: str, real: str, tmp_path: Path) -> None:
    data, run_dir = tmp_path / "data", tmp_path / "run"
    data.mkdir()
    (data / "rows").write_text("mine\n")
    volume = ("--network=none", "--entrypoint=sh", f"-v{real}-copied:/volume", image, "-c")
    owner = docker("create", *volume, "echo mine >/volume/rows; chown 7 /volume/rows").strip()
    docker("start", "-a", owner)
    before = tree(tmp_path)
    options = ["--entrypoint=sleep", "-v", f"{data}:/data", f"-v{real}-copied:/volume"]
    options += [f"--volume={tmp_path}/new:/new", f"--mount=src={real}-shared,dst=/fresh"]
    options += ["--mount", f"type=bind,source={data}/rows,target=/single"]
    env = ImagesEnvironment(("n1", "n2", "n3"), run_dir, print)
    files = "/data/rows /volume/rows /new/rows /fresh/rows"
    try:
        env.provision()
        for node in ("n1", "n2"):
            env.start_first(node, options, [image, "600"], None)
            container = env.programs[node].container.id
            docker("exec", container, "sh", "-ec", f"echo {node} | tee -a {files}")
        seen = docker(
            "exec", container, "sh", "-c", f"cat /single {files}; stat -c %u /volume/rows"
        )
        assert seen.split() == ["mine", "n1", "n2"] * 3 + ["n1", "n2"] * 2 + ["7"]
        with pytest.raises(UsageError, match=f"could change the real {real}-copied"):
            env.start_first("n3", ["--volumes-from", owner], [image, "true"], None)
    finally:
        env.destroy()
        docker("rm", owner)
    assert tree(tmp_path) == before
    assert docker("run", "--rm", *volume, "cat /volume/rows") == "mine\n"
    assert docker("volume", "ls", "-q", "--filter", f"name={real}") == f"{real}-copied\n"
    assert_nothing_is_left(run_dir)
