"""Simulated nodes: the real engine on a disk that forgets, under kills and pauses."""

import contextlib
import time
from collections.abc import Callable, Iterator
from typing import Any, NoReturn

import pytest
import requests
from tests.control.sim.sim_rig import Rig

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.run.raft_log import RaftLog
from labrys.checkers.verdict import Verdict
from labrys.control.environments.process import State
from labrys.control.errors import ClusterError, InternalError
from labrys.control.sim.clock import EPOCH_MS
from labrys.control.sim.raftkv import process, writer
from labrys.control.sim.simulator import MS_NS, SECOND_NS
from labrys.node.raft.core import Raft
from labrys.node.raft.effects import Persist
from labrys.node.raft.leadership import Leadership
from labrys.node.raft.messages import TimeoutNow
from labrys.node.runtime import Job
from labrys.node.status import StatusLogger
from labrys.node.storage.snapshotter import Snapshotter


@pytest.fixture
def rig() -> Iterator[Rig]:
    made = Rig()
    with made.stage.entered():
        made.begin()
        yield made
        made.stage.env.destroy()


def test_nodes_agree_and_answer(rig: Rig) -> None:
    rig.put("n1", "k", [1, "two"])
    assert [rig.get(node, "k") for node in ("n1", "n2", "n3")] == [[1, "two"]] * 3
    states = rig.system.end_states(5.0, give_up=lambda: False)
    assert len({state["state_hash"] for state in states.values() if state}) == 1
    assert len(rig.system.leaders()) == 1


def test_plain_requests_skip_what_takes_most_of_their_time(
    rig: Rig, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delattr(requests.Session, "request")
    rig.put("n1", "k", 1)
    assert rig.get("n1", "k") == 1


def test_the_lines_of_all_logs_have_one_clock(rig: Rig) -> None:
    logs = [rig.stage._sim.machines[node].log for node in ("n1", "n2", "n3")]
    for number in range(3):
        rig.world.sleep(0.5)
        for node in ("n1", "n2", "n3"):
            rig.stage._sim.machines[node].say(number=number)
        assert len({log[-1][0] for log in logs}) == 1
    assert [log[-1][0] for log in logs] == [EPOCH_MS + rig.world.now_ns // MS_NS] * 3


def test_nothing_takes_real_time(rig: Rig) -> None:
    began = time.monotonic()
    rig.world.sleep(600)
    assert time.monotonic() - began < 300
    assert rig.world.now_ns > 600 * SECOND_NS
    rig.put("n1", "k", 1)


def test_what_was_acknowledged_outlives_a_kill_of_all(rig: Rig) -> None:
    for number in range(20):
        rig.put("n1", f"k{number}", number)
    for node in ("n1", "n2", "n3"):
        rig.system.kill(node)
        assert rig.system.state(node) is State.DEAD
    with pytest.raises(requests.ConnectionError, match="Connection refused"):
        rig.put("n1", "k", 1)
    rig.begin()
    assert [rig.get("n2", f"k{number}") for number in range(20)] == list(range(20))
    assert rig.log("n1").count("event=boot") == 2


def test_a_kill_breaks_what_is_under_way(rig: Rig) -> None:
    (leader,) = rig.system.leaders()
    for node in {"n1", "n2", "n3"} - {leader}:
        rig.system.kill(node)
    rig.world.call_at(rig.world.now_ns + SECOND_NS // 5, rig.system.kill, leader)
    with pytest.raises(requests.ConnectionError, match="without response"):
        rig.put(leader, "k", 1)


def test_a_paused_node_is_silent_and_goes_on_later(rig: Rig) -> None:
    (leader,) = rig.system.leaders()
    other = next(node for node in ("n1", "n2", "n3") if node != leader)
    rig.system.pause(leader)
    assert rig.system.state(leader) is State.STOPPED
    with pytest.raises(requests.ReadTimeout):
        rig.put(leader, "k", 1)
    rig.world.sleep(2)
    rig.put(other, "k", 2)
    rig.system.resume(leader)
    rig.world.sleep(2)
    # What the paused node had been asked was never carried out: it led no more.
    assert rig.get(leader, "k") in (1, 2)
    assert len(rig.system.leaders()) == 1


def test_a_node_that_fails_on_its_own_data_leaves_a_traceback(
    rig: Rig, monkeypatch: pytest.MonkeyPatch
) -> None:
    def open_storage(*_: object) -> NoReturn:
        raise KeyError("no such thing")

    monkeypatch.setattr(process, "open_storage", open_storage)
    rig.system.kill("n1")
    rig.system.start("n1")
    rig.world.sleep(1)
    assert rig.system.state("n1") is State.DEAD
    assert "Traceback" in rig.log("n1")
    assert "KeyError: 'no such thing'" in rig.log("n1")


def test_a_lagging_node_is_given_a_snapshot() -> None:
    rig = Rig(system_options={"snapshot-entries": 20})
    with rig.stage.entered():
        rig.begin()
        rig.system.kill("n3")
        for number in range(60):
            rig.put("n1", "k", number)
        rig.begin()
        assert rig.get("n3", "k") == 59
        assert "event=snapshot" in rig.log("n1") + rig.log("n2")
        assert "event=installed" in rig.log("n3")
        rig.stage.env.destroy()


def test_a_kill_loses_or_tears_what_was_not_flushed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(writer, "SYNC_NS", (50_000_000, 90_000_000))
    torn = 0
    for seed in range(12):
        rig = Rig(seed)
        with rig.stage.entered():
            rig.begin()
            for _ in range(5):
                rig.world.call_at(rig.world.now_ns + 40 * MS_NS, rig.system.kill, "n1")
                with contextlib.suppress(requests.RequestException):
                    rig.put("n2", "k", "x" * 100)
                rig.begin()
            torn += "event=recovered" in rig.log("n1")
            rig.stage.env.destroy()
    assert torn


def test_a_node_logs_no_term_that_a_kill_can_still_take_back(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Found by the simulation: who read the log took it for a node that had lost its term."""
    monkeypatch.setattr(writer, "SYNC_NS", (60 * MS_NS, 110 * MS_NS))
    rig = Rig()
    with rig.stage.entered():
        rig.begin()
        for round_number in range(12):
            (leader,) = rig.system.leaders()
            others = [node for node in ("n1", "n2", "n3") if node != leader]
            rig.system.kill(leader)
            rig.world.sleep(0.35 + 0.03 * round_number)
            for node in others:
                rig.system.kill(node)
            rig.begin()
        logs = {
            node: [f"2000-01-01T00:00:00.000Z {line}" for line in rig.log(node).splitlines()]
            for node in ("n1", "n2", "n3")
        }
        rig.stage.env.destroy()
    result = RaftLog().check(History([]), Evidence(logs=logs))
    assert result.verdict is Verdict.VALID, result.findings


def test_a_cluster_that_stays_stuck_breaks_a_promise(
    rig: Rig, monkeypatch: pytest.MonkeyPatch
) -> None:
    def wait() -> None:
        rig.system.await_healthy(1.0, give_up=lambda: False)

    for node in ("n1", "n2"):
        rig.system.kill(node)
    rig.stage.has_not_recovered(wait)
    assert "liveness" not in rig.log("n1"), "it has, once its nodes are up again"
    monkeypatch.setattr(Raft, "_may_campaign", lambda self: False)
    rig.system.kill(rig.system.leaders()[0])
    rig.stage.has_not_recovered(wait)
    told = rig.log("n1").splitlines()[-1]
    assert (
        'event=violation what="liveness: after waiting another 20 s, the cluster is not healthy'
        in told
    )
    assert "n2 is running, follower in term" in told
    assert "connections from n" in told


def test_a_fault_that_nodes_never_let_undo_breaks_a_promise_but_an_error_of_labrys_does_not(
    rig: Rig,
) -> None:
    def fail_with(error: Exception) -> NoReturn:
        raise ExceptionGroup("faults that could not be undone", [error])

    with pytest.raises(ExceptionGroup):
        rig.stage.has_not_recovered(lambda: fail_with(InternalError("a bug")))
    assert "liveness" not in rig.log("n1")
    rig.stage.has_not_recovered(lambda: fail_with(ClusterError("n2: undoing it failed")))
    assert "liveness: after waiting another 20 s, n2: undoing it failed" in rig.log("n1")


def does_not_follow(rig: Rig, monkeypatch: pytest.MonkeyPatch) -> None:
    (leader,) = rig.system.leaders()
    node = next(node for node in ("n1", "n2", "n3") if node != leader)
    raft = rig.stage._watch.rafts[node]
    monkeypatch.setattr(raft, "_on_append_request", lambda sender, request: None)
    monkeypatch.setattr(raft, "_may_campaign", lambda: False)
    rig.put(leader, "k", 1)


def takes_no_writes(rig: Rig, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Leadership, "note_applied", lambda self, size_bytes: None)
    rig.put("n1", "k", 1)


def never_compacts_its_log(rig: Rig, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Snapshotter, "is_due", lambda self: True)
    monkeypatch.setattr(Snapshotter, "write", lambda self, machine: None)


@pytest.mark.parametrize(
    ("harm", "told"),
    [
        (does_not_follow, "has applied"),
        (takes_no_writes, "uncommitted bytes"),
        (never_compacts_its_log, "has not written a snapshot, although one is due"),
        (None, None),
    ],
)
def test_a_node_that_never_finishes_breaks_a_promise(
    harm: Callable[[Rig, pytest.MonkeyPatch], None] | None,
    told: str | None,
    rig: Rig,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    rig.put("n1", "k", 0)
    if harm is not None:
        harm(rig, monkeypatch)
    rig.stage.await_rest()
    broken = rig.stage._watch.broken
    if told is None:
        assert broken is None
    else:
        assert broken is not None
        assert broken.startswith("liveness: 20 s after the last operation")
        assert told in broken


def test_node_that_asks_for_the_real_clock_is_found_out(
    rig: Rig, monkeypatch: pytest.MonkeyPatch
) -> None:
    code = "import time\ndef log_changes(self, raft, durable_term):\n    return time.time() < 0\n"
    space: dict[str, Any] = {"__name__": "labrys.node.status"}
    exec(code, space)
    monkeypatch.setattr(StatusLogger, "log_changes", space["log_changes"])
    rig.world.sleep(1)
    assert "labrys.node.status calls time.time in a simulation" in rig.log("n1")
    assert rig.system.state("n1") is State.DEAD


def test_the_rig_itself_may_ask_for_the_real_clock(rig: Rig) -> None:
    assert time.time() > 0
    with pytest.raises(InternalError):
        rig.stage.env.run("n1", "true")


def test_a_message_waits_for_the_writes_before_it_and_no_longer(rig: Rig) -> None:
    running = rig.stage._sim.machines["n1"].process
    assert running is not None
    assert running.engine is not None
    rig.world.sleep(1.0)  # Nothing of the node's own is under way.
    done: list[tuple[int, int]] = []
    log = running.write_behind(
        running.engine._storage,
        lambda jobs, received: done.append((len(jobs), rig.world.now_ns)),
        running.engine.fail,
        lambda full: None,
    )
    began_ns = rig.world.now_ns
    log.submit((Persist(0, 0, None, 1, ()), ()))
    log.submit((None, (("n2", TimeoutNow(1)),)))
    rig.world.sleep(0.1)
    assert [count for count, _ in done] == [2], "one write, and what waited for it"
    assert done[0][1] > began_ns


def test_a_turn_with_nothing_to_write_or_to_say_is_no_job_for_the_writer(
    rig: Rig, monkeypatch: pytest.MonkeyPatch
) -> None:
    jobs: list[Job] = []
    submit = writer.Writer.submit

    def count(self: writer.Writer, job: Job) -> None:
        jobs.append(job)
        submit(self, job)

    monkeypatch.setattr(writer.Writer, "submit", count)
    rig.put("n1", "k", 1)
    rig.world.sleep(1.0)
    assert jobs
    assert all(batch is not None or messages for batch, messages in jobs)
