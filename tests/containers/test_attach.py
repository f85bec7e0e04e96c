"""`labrys test --attach`: a cluster that runs already is as before, whatever becomes of the run."""

import json
from collections.abc import Iterator
from pathlib import Path
from secrets import token_hex
from typing import Any

import pytest
from tests import whole_runs
from tests.containers import own_cluster
from tests.containers.own_cluster import SERVICES, docker
from tests.whole_runs import WholeRun


@pytest.fixture
def names(store: str) -> Iterator[tuple[str, ...]]:
    """Start three containers that find each other by name; return their names."""
    project = f"labrys-test-{token_hex(4)}"
    made = tuple(f"{project}-{service}" for service in SERVICES)
    docker("network", "create", project)
    try:
        for service, name in zip(SERVICES, made, strict=True):
            place = ("--network", project, "--network-alias", service)
            words = own_cluster.command(service)
            docker("run", "-d", "--name", name, *place, store, *words)
        whole_runs.eventually(lambda: "db1 primary" in docker("logs", made[0]), "db1 has started")
        yield made
    finally:
        docker("rm", "-fv", *made)
        docker("network", "rm", project)


def test_a_running_cluster_is_left_as_it_was(names: tuple[str, ...], tmp_path: Path) -> None:
    plan = [
        planned("kill", "n2", at_s=0.2, hold_s=2),
        planned("delay", "n2", at_s=1, hold_s=16),  # seen only if it continues after the kill
        planned("pause", "n3", at_s=4, hold_s=2),
        {"kind": "partition", "at_s": 4, "hold_s": 3, "options": {"shapes": ["halves"]}},
    ]
    # A busy machine takes seconds to start a container.
    run = attached(tmp_path, names, plan, "--time-limit", "20", "--rate", "50")
    out = run.end()
    assert run.process.returncode == 0, out
    kinds = run.results()["checkers"]["coverage"]["data"]["kinds"]
    assert {kind for kind, seen in kinds.items() if seen["bit"]} == {each["kind"] for each in plan}
    logs = [(run.directory / "nodes" / node / "log").read_text() for node in ("n1", "n2")]
    assert ["db1 primary" in logs[0], "db2 backup" in logs[1]] == [False, True], "older lines"
    assert_untouched(run, names)


@pytest.mark.xdist_group("heal")
def test_a_killed_run_is_undone_in_a_running_cluster(
    names: tuple[str, ...], tmp_path: Path
) -> None:
    plan = [
        {"kind": "partition", "at_s": 0.1, "hold_s": 50},
        planned("kill", "n2", at_s=0.1, hold_s=50),
        planned("pause", "n3", at_s=0.1, hold_s=50),
    ]
    run = attached(tmp_path, names, plan)
    whole_runs.eventually(
        lambda: {"exited", "paused"} <= {*states(names)}, "killed and paused", alive=run.process
    )
    run.process.kill()
    run.process.communicate(timeout=30)
    healed = whole_runs.labrys("heal", "--runs-dir", str(run.runs_dir))
    assert healed.returncode == 0, healed.stdout + healed.stderr
    whole_runs.assert_ledger_is_closed(run)
    assert_untouched(run, names)


@pytest.mark.parametrize(
    ("kind", "node", "is_refused"),
    [("kill", "n2", True), ("restart", "n2", True), ("kill", "n3", False), ("pause", "n2", False)],
)
def test_a_container_that_docker_would_delete_is_not_stopped(
    names: tuple[str, ...], store: str, tmp_path: Path, kind: str, node: str, is_refused: bool
) -> None:
    place = ("--network", names[1].removesuffix("-db2"), "--network-alias", "db2")
    docker("rm", "-fv", names[1])
    docker("run", "-d", "--rm", "--name", names[1], *place, store, *own_cluster.command("db2"))
    run = attached(
        tmp_path, names, [planned(kind, node, at_s=0.1, hold_s=0.2)], "--time-limit", "1"
    )
    out = run.end()
    assert (run.process.returncode == 2, "started with --rm" in out) == (is_refused,) * 2, out
    assert states(names)[1] == "running"


def planned(kind: str, node: str, *, at_s: float, hold_s: float) -> dict[str, Any]:
    return {"kind": kind, "at_s": at_s, "hold_s": hold_s, "options": {"targets": [[node]]}}


def attached(
    folder: Path, names: tuple[str, ...], plan: list[dict[str, Any]], *words: str
) -> WholeRun:
    return WholeRun(
        folder,
        *("--attach", "--services", ",".join(names), "--fault-plan", json.dumps(plan)),
        *("--system", str(own_cluster.write_system(folder)), *words),
    )


def states(names: tuple[str, ...]) -> list[str]:
    return docker("inspect", "-f", "{{.State.Status}}", *names).split()


def assert_untouched(run: WholeRun, names: tuple[str, ...]) -> None:
    """Nothing of the run is left; the containers of the cluster run, without a rule of ours."""
    assert docker("ps", "-aq", "--filter", f"label=labrys.run={run.directory}") == ""
    assert states(names) == ["running"] * len(names)
    for name in names:
        beside = ("--rm", "--cap-add", "NET_ADMIN", "--network", f"container:{name}")
        words = ("--entrypoint", "iptables-save", own_cluster.IMAGE)
        assert "LABRYS" not in docker("run", *beside, *words)
