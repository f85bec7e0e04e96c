"""Each limit of a node changes what a short simulated run does, when it is small."""

from functools import partial
from pathlib import Path
from typing import Any

import pytest
from tests.control.sim.raftkv.limits import REACHED_BY
from tests.control.sim.sim_rig import Rig, running

from labrys.control.systems.builtin.raftkv import RaftKv
from labrys.control.systems.builtin.raftkv_swarm import LIMITS, SYSTEM_OPTIONS

WITH = {
    "chunk-kib": {"trailing-entries": 0},
    "trailing-entries": {"chunk-kib": 1},
    "snapshot-retry-ms": {"snapshot-entries": 20},
}
"""Other settings that have to be small, too."""


def test_the_documentation_lists_every_limit_with_its_state() -> None:
    rows = (Path(__file__).parents[4] / "docs/node.md").read_text().splitlines()
    told = [(row.split("`")[1], row.split("`")[-2]) for row in rows if row.startswith("| `--")]
    assert {(f"--{limit}", probe.label) for limit, (_, probe) in REACHED_BY.items()} <= {*told}


def test_every_limit_has_a_state_and_is_drawn_by_hunts() -> None:
    about_time_or_size = {"election-timeout-ms", "heartbeat-ms", "snapshot-mib"}
    assert {*REACHED_BY} == {*RaftKv.option_names()} - about_time_or_size
    assert {*REACHED_BY} <= {*SYSTEM_OPTIONS, *LIMITS}


@pytest.mark.parametrize("limit", REACHED_BY)
def test_a_small_limit_leads_to_a_rare_state(limit: str) -> None:
    small, probe = REACHED_BY[limit]
    others = WITH.get(limit, {})
    found, before = reached({**others, limit: small}), reached(others)
    assert found.get(probe.label, 0) > before.get(probe.label, 0)


def reached(options: dict[str, int]) -> dict[str, int]:
    """Return what nodes reach that are busy, lose one of them for a moment and run out of disk."""
    with running(system_options=options) as rig:
        leader, (first, second) = rig.leader(), rig.followers()
        long = {"value": "x" * 2000}
        post(rig, leader, "PUT", "kv/long", long)
        post(rig, first, "POST", "txn", {"ops": [["w", "k", 1], ["r", "long", None]]})
        for _ in range(3):
            answer = post(rig, leader, "POST", "sessions", {})
        for seq in range(2 if "session" in answer else 0):
            headers = {"Labrys-Session": str(answer["session"]), "Labrys-Seq": str(seq)}
            post(rig, leader, "POST", "kv/n/add", {"delta": 1}, headers)
        rig.system.kill(second)
        many = {"commands": [["put", f"k{number}", "x" * 50] for number in range(60)]}
        for _ in range(5):
            rig.world.spawn(partial(post, rig, leader, "POST", "batch", many))
        rig.stage.sleep(0.5)
        post(rig, leader, "POST", "snapshot", {})
        rig.system.start(second)
        rig.stage.sleep(1.0)
        disk = rig.machine(leader).disk
        disk.capacity_bytes = disk.used_bytes() + 2000  # enough for the log
        few = {"commands": [["put", "k", number] for number in range(25)]}
        post(rig, leader, "POST", "batch", few)
        rig.stage.sleep(0.5)
        disk.capacity_bytes = None
        post(rig, leader, "PUT", "kv/k", {"value": 1})
        for node in (first, second):  # without a majority nothing is committed
            rig.system.kill(node)
        rig.world.spawn(partial(post, rig, leader, "PUT", "kv/late", {"value": 1}))
        rig.stage.sleep(0.4)
        rig.system.start(first)
        rig.system.start(second)
        rig.stage.sleep(1.0)
        return rig.stage.probes()


def post(
    rig: Rig, node: str, method: str, path: str, body: Any, headers: dict[str, str] | None = None
) -> Any:
    """Send a request and return the answer, whatever it is."""
    with rig.system.session() as session:
        url = f"{rig.system.url(node)}/v1/{path}"
        return session.request(method, url, json=body, headers=headers, timeout=3.0).json()
