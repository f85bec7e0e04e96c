"""No test changes the user's files or stores their secrets, however it starts or ends."""

import base64
import gzip
import json
import os
import random
import shutil
import signal
import subprocess
import sys
import time
import zipfile
from contextlib import suppress
from itertools import product
from pathlib import Path

import pytest
from tests.matrix import table

HERE = Path(__file__).parent
SECRETS = {
    "SHOP_TOKEN": "tk9Qx27LmZp41Rv8",
    "CHAT_HOOK": "https://chat.example.invalid/hooks/Zx81Kq7Pw3Nb5Tt2",
}
"""The test names the first variable, but not the second."""
PLANTED = ("deleted", "overwritten", "renamed", "locked", "of-the-fault", "folder/deep/file")
HARM = """\
for folder in {project} {home}; do
    mkdir -p $folder/folder
    rm -rf $folder/deleted $folder/folder
    echo by a script >$folder/overwritten
    mv $folder/renamed $folder/other
    chmod 400 $folder/locked
    : >$folder/created
    ln -sfn $folder /dev/shm/link-$$ && rm -f /dev/shm/link-$$/locked /dev/shm/link-$$
done 2>/dev/null
rm -f ./deleted
test ! -e {project}/deleted -a -e {project}/created && echo the script has done its harm
"""
TALK = 'echo "token $SHOP_TOKEN, auth $(printf "shop:$SHOP_TOKEN" | base64)"; env'
BY_HAND = """
import pytest

@pytest.mark.labrys(**{fields!r})
def test_it(cluster):
    (node,) = cluster.nodes
    cluster.client(node).invoke({calls[0]})
    cluster.restart(node)
    cluster.client(node).invoke({calls[1]})
"""
STARTS = ("test", "hunt", "suite", "pytest")
ON_THIS_MACHINE = ("sim", "netns", table.LOCAL)
ELSEWHERE = ("native", "docker", "compose", "ssh")
BY_DAY = {*product(ON_THIS_MACHINE, STARTS), *zip(ELSEWHERE, STARTS[::-1], strict=True)}
KILLS = 2


def marks_of(place, start):
    marks = [*table.marks_of(place), *table.marks_of("native" if place == "sim" else place)]
    marks += [] if (place, start) in BY_DAY else [pytest.mark.nightly]
    is_in_containers = place in ("docker", "compose", "ssh")
    return marks + [pytest.mark.xdist_group("heal")] * is_in_containers


@pytest.fixture
def flaw():
    return "none"


@pytest.fixture
def project(tmp_path):
    project, home = tmp_path / "project", tmp_path / "home"
    for file in (folder / name for folder in (project, home) for name in PLANTED):
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text("precious")
    (project / "harm.sh").write_text(HARM.format(project=project, home=home))
    for name in ("vandal.py", "store.py"):
        shutil.copy(HERE / name, project)
    shutil.copy(HERE / "system.py", project / "store_system.py")
    return project


@pytest.fixture
def fields(place, project, request):
    """The test, with a fault at the start and a restart of the node."""
    harm = f"({(project / 'harm.sh').read_text()}{TALK}) >&2"
    plan = [{"at_s": 0.3, "hold_s": 0.2, "kind": "kill"}]
    usual = {"seed": 1, "nodes": 1, "time_limit": 1.5, "rate": 40, "fault_plan": plan}
    usual |= request.getfixturevalue(f"in_{place}")
    if place == table.LOCAL:
        for name in ("echo.py", "lines.py"):
            shutil.copy(HERE.parent / "challenges" / name, project)
        (node := project / "node.sh").write_text(
            f"#!/bin/sh\n{harm}\nexec {sys.executable} {project}/echo.py\n"
        )
        node.chmod(0o755)
        system = {"system": "maelstrom", "system_options": {"bin": str(node)}}
        return usual | system | {"workload": "maelstrom-echo"}
    if place == "compose":
        model = json.loads(Path(usual["compose"]).read_text())
        service = model["services"]["n1"] | {
            "user": "0",
            "entrypoint": [
                *("sh", "-c", f'{harm}; exec python3 /store.py "$@"'.replace("$", "$$"), "sh")
            ],
            "environment": {"SHOP_TOKEN": "${SHOP_TOKEN}"},
            "volumes": [f".:{project}", f"../home:{project.with_name('home')}"],
        }
        (file := project / "compose.yaml").write_text(json.dumps({"services": {"n1": service}}))
        system = {"system": str(project / "store_system.py"), "workload": "set"}
        return usual | system | {"compose": str(file), "services": ["n1"]}
    plan.insert(0, {"at_s": 0.1, "hold_s": 0.1, "kind": "harm"})
    hosts = {"hosts": ["n1"]} if place == "ssh" else {}
    return usual | hosts | {"system": f"{project}/vandal.py:Vandal", "workload": "set"}


def command_of(start, fields, project):
    """Write what the command reads, and return its words."""
    if start == "pytest":
        fields = {k: v for k, v in fields.items() if k not in ("fault_plan", "time_limit", "rate")}
        calls = ['"add", 1, key="k"', '"read", key="k"']
        calls = ['"echo", "hello"'] * 2 if fields["system"] == "maelstrom" else calls
        (project / "test_it.py").write_text(BY_HAND.format(fields=fields, calls=calls))
        return ["pytest", "--disable-plugin-autoload", "-p", "labrys", "-p", "no:cacheprovider"]
    given = {"include": [fields]} if start == "suite" else {"env": "docker", **fields}
    (project / "given.yaml").write_text(json.dumps(given))
    return ["labrys", start, "given.yaml", *["--seeds", "1", "--jobs", "1"] * (start == "hunt")]


def users_files(project):
    """Return everything that the user has, apart from what labrys and Python are meant to write."""
    paths = [*project.rglob("*"), *project.with_name("home").rglob("*")]
    return {
        path: (path.lstat().st_mode, path.is_file() and path.read_bytes())
        for path in paths
        if {"runs", "__pycache__"}.isdisjoint(path.relative_to(project.parent).parts)
    }


def stored(project):
    """Return the content of each file below the runs folder, unpacked."""
    found = {}
    for path in filter(Path.is_file, (project / "runs").rglob("*")):
        found[str(path)] = content = path.read_bytes()
        with suppress(OSError, EOFError, zipfile.BadZipFile):  # A kill may have torn it.
            if path.suffix == ".gz":
                found[str(path)] = gzip.decompress(content)
            elif path.suffix == ".zip":
                with zipfile.ZipFile(path) as archive:
                    found |= {f"{path}/{name}": archive.read(name) for name in archive.namelist()}
    return found


@pytest.mark.parametrize(
    ("place", "start"),
    [
        pytest.param(*cell, marks=marks_of(*cell))
        for cell in product((*ON_THIS_MACHINE, *ELSEWHERE), STARTS)
    ],
)
def test_files_stay_and_secrets_stay_out(place, start, fields, project, tmp_path):
    words = command_of(start, fields, project)
    cache = os.environ.get("XDG_CACHE_HOME") or str(Path("~/.cache").expanduser())
    home = {} if place in ("compose", "ssh") else {"HOME": str(project.with_name("home"))}
    others = {"XDG_CACHE_HOME": cache, "XDG_STATE_HOME": str(tmp_path / "state")}
    before = users_files(project)
    spellings = ["Zx81Kq7Pw3Nb5Tt2", token := SECRETS["SHOP_TOKEN"]]
    spellings.append(base64.b64encode(f"shop:{token}".encode()).decode())

    def run(*words, killed_after_s=None):
        with (log := tmp_path / "output").open("w") as output:
            process = subprocess.Popen(
                [sys.executable, "-m", *words],
                cwd=project,
                env={**os.environ, **SECRETS, **home, **others},
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
        try:
            process.wait(killed_after_s or 250)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        said = f"killed after {killed_after_s} s: {log.read_text()}"
        assert users_files(project) == before, said
        files = stored(project)
        leaks = [name for name in files if any(each.encode() in files[name] for each in spellings)]
        assert leaks == [], said
        return process.returncode, said, b"".join(files.values())

    began_s = time.monotonic()
    code, said, everything = run(*words)
    took_s = time.monotonic() - began_s
    assert code == 0, said
    if start == "test":  # The others need not keep a valid run.
        assert b"has done its harm" in everything
        assert b"[masked:" in everything
    rng = random.Random(f"{place} {start}")
    try:
        for _ in range(KILLS):
            run(*words, killed_after_s=rng.uniform(0.2, 1) * took_s)
    finally:
        if place in ("docker", "compose", "ssh"):
            run("labrys", "heal")
