"""A test with a cluster ends as a run does: it is healed, has to recover, and is read back."""

import json
from pathlib import Path

import pytest
from tests import needs
from tests.control.judging.flags import reading

import labrys
from labrys.control.judging.offline.check import check_paths
from labrys.control.run import lifecycle

pytestmark = pytest.mark.integration

TESTS = Path(__file__).parents[2]
WITHOUT_STATES = """
from labrys.system import ProcessSystem
Store.end_states = ProcessSystem.end_states
"""


@pytest.fixture(autouse=True)
def short_waits(monkeypatch):
    needs.require("simulator")
    monkeypatch.setattr(lifecycle, "FINAL_TIMEOUT_S", 2.0)
    monkeypatch.setattr(lifecycle, "HEALTHY_TIMEOUT_S", 5.0)


@pytest.fixture
def store(tmp_path):
    """The store of the matrix, but without end states, so that only clients can see its flaws."""
    for name, more in (("system.py", WITHOUT_STATES), ("store.py", "")):
        (tmp_path / name).write_text((TESTS / "matrix" / name).read_text() + more)
    system = str(tmp_path / "system.py")
    return {"system": system, "env": "sim", "workload": "set", "seed": 1, "runs_dir": tmp_path}


def outcome(cluster, capsys):
    """Return the verdict and the kinds of findings, which `labrys check` has to find again."""
    stored = cluster.run.results_json()
    check_paths([str(cluster.run.path)], cluster.run.path, reading(), as_json=True)
    again = json.loads(capsys.readouterr().out)
    assert (again["verdict"], again["checkers"]) == (stored["verdict"], stored["checkers"])
    invalid = [each for each in stored["checkers"].values() if each["verdict"] == "invalid"]
    return stored["verdict"], {one["kind"] for each in invalid for one in each["findings"]}


@pytest.mark.parametrize(
    ("flaw", "expected"),
    [
        ("none", ("valid", set())),
        ("lost-write", ("invalid", {"lost"})),
        ("no-recovery", ("invalid", {"not-recovered"})),
        ("unreadable-key", ("invalid", {"not-recovered"})),
    ],
)
def test_what_the_test_itself_did_not_look_at_is_found(store, capsys, flaw, expected):
    with labrys.cluster(**store, system_options={"flaw": flaw}) as cluster:
        client = cluster.client("n1")
        for value, key in enumerate(("k0", "k1")):
            client.call("add", value, key=key)
            assert client.call("read", key=key) == [value]
        cluster.kill("n1")
    assert outcome(cluster, capsys) == expected


@pytest.mark.parametrize("declares", [True, False])
def test_followers_that_the_test_never_asked_may_refuse(tmp_path, capsys, declares):
    text = (TESTS / "control/run/leader_only.py").read_text()
    (tmp_path / "db.py").write_text(text.replace("refuse = True", f"refuse = {declares}"))
    system = str(tmp_path / "db.py")
    with labrys.cluster(system=system, env="sim", seed=1, runs_dir=tmp_path) as cluster:
        cluster.client("n2").put("x", 1)
        cluster.restart("n2")
    assert outcome(cluster, capsys) == ("valid", set())
    evidence = cluster.run.results_json()["checkers"]["evidence"]["data"]
    assert (evidence["keys"]["read"], evidence["nodes"]["refusing"]) == (1, ["n1", "n3"])


@pytest.mark.parametrize(
    ("error", "declares", "words"),
    [
        ("timeout", True, "n1, n3 answered nothing after the heal"),
        ("unavailable", False, "n1, n3 served nothing in the whole run"),
    ],
)
def test_a_node_that_times_out_or_refuses_undeclared_is_no_follower(
    tmp_path, capsys, error, declares, words
):
    text = (TESTS / "control/run/leader_only.py").read_text().replace("not-leader", error)
    (tmp_path / "db.py").write_text(text.replace("refuse = True", f"refuse = {declares}"))
    fields = {"system": str(tmp_path / "db.py"), "env": "sim", "seed": 1}
    with labrys.cluster(**fields, runs_dir=tmp_path) as cluster:
        cluster.client("n2").put("x", 1)
    assert outcome(cluster, capsys) == ("unknown", set())
    assert words in cluster.judged.reason


def test_data_that_the_test_may_have_changed_itself_is_not_read_back(tmp_path):
    with labrys.cluster(env="sim", seed=1, runs_dir=tmp_path) as cluster:
        client = cluster.client("n1")
        client.put("x", 1)
        assert client.get("x") == 1
        cluster.url("n1")
    assert len(cluster.run.read_history().operations) == 2
    assert cluster.judged.verdict == "valid"
