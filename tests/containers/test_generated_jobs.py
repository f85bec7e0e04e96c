"""The jobs that `labrys new --ci` writes for an image and a compose project, in fresh clones."""

import json
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from secrets import token_hex

import pytest
from tests.ci_runner import BIN, Runner
from tests.containers.images import remove_untagged_copies
from tests.containers.own_cluster import command, docker

from labrys.control.systems import example

pytestmark = [pytest.mark.nightly, pytest.mark.parametrize("service", ["github", "gitlab"])]

SHORT = "{workload: register, faults: pause, time_limit: 4, fault_interval: 1, rate: 50}"


@pytest.fixture
def tag() -> Iterator[str]:
    name = f"labrys-test-job:{token_hex(4)}"
    yield name
    remove_untagged_copies(name)
    subprocess.run(["docker", "rmi", name], capture_output=True)


@pytest.fixture
def project(tmp_path: Path, image: str) -> Path:
    (folder := tmp_path / "shop").mkdir()
    shutil.copy(Path(example.__path__[0]) / "mydb_service.py", folder)
    (folder / "Dockerfile").write_text(
        f"FROM {image}\nCOPY mydb_service.py /\n"
        'ENTRYPOINT ["python3", "/mydb_service.py", "--strict"]\n'
        'CMD ["--node", "n1", "--nodes", "n1=0.0.0.0"]\n'
    )
    (folder / "labrys.yaml").write_text(SHORT)
    return folder


def assert_night_is_valid(service: str, project: Path, env: str) -> None:
    night = Runner(service, project).night()
    assert night.code == 0, night.log
    runs = json.loads(night.file("summary.json"))["runs"]
    assert [(run["system"], run["env"]) for run in runs if run["cell"] != "hunt"] == [("db", env)]


def new(project: Path, *words: str) -> None:
    subprocess.run([BIN / "labrys", "new", "db", *words], cwd=project, check=True)


def test_the_job_builds_and_tests_an_image(project: Path, service: str, tag: str) -> None:
    docker("build", "--tag", tag, str(project))
    new(project, "--image", tag, "--ci", service)
    docker("rmi", tag)
    assert_night_is_valid(service, project, "docker")


def test_the_job_tests_a_compose_project(project: Path, service: str, tag: str) -> None:
    services = {
        name: {"image": tag, "command": command(name), "dns": ["127.0.0.1"]}
        for name in ("db1", "db2", "db3")
    }
    for each in services.values():
        each["build"] = "."
    (project / "compose.yaml").write_text(json.dumps({"services": services}))
    new(project, "--compose", "compose.yaml", "--ci", service)
    assert_night_is_valid(service, project, "containers")
