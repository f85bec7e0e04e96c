"""The containers of a compose test see the user's data, but change only what the file shares."""

import json
import uuid
from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.containers.compose_command import needed
from tests.containers.own_cluster import docker

from labrys.control.environments.docker.user_cluster import ContainersEnvironment
from labrys.control.errors import UsageError
from labrys.control.spec.compose_file import cluster_of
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
        db = env._programs["n1"].container
        seen = docker("exec", db.id, "sh", "-c", f"cat {files}; stat -c %u /copied /copied/rows")
        assert seen.split() == ["mine", "test"] * 3 + ["7", "7"]
        assert real not in db.attrs["NetworkSettings"]["Networks"]
    finally:
        env.destroy()
    assert outside(f"cat {files}") == ["mine", "mine", "mine", "test"]
    assert docker("volume", "ls", "-q", "--filter", f"label=labrys.run={tmp_path}") == ""
    assert f"a copy of the volume {real}-copied" in capsys.readouterr().err
