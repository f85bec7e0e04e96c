"""Members that changed after the first release, used as a program of that release did.

This file passes with that release too.
"""

import random
import warnings
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
    from labrys.checkers.history import History, HistoryError, Op, OpType
    from labrys.checkers.models.transactional import Txn
    from labrys.checkers.subject import Reading, Subject
    from labrys.checkers.verdict import Verdict
    from labrys.control.disks.layer import Layer
    from labrys.control.nemesis.package import Planned
    from labrys.control.nemesis.storm import RestartStorm, Storm, StormOptions
    from labrys.control.report.operations import Timeline
    from labrys.control.report.text import reasons
    from labrys.control.sim.disk import Inode, SimDisk
    from labrys.control.sim.disk_faults import SimLayer
    from labrys.control.sim.environment import SimEnvironment
    from labrys.control.sim.kept import Kept
    from labrys.control.sim.violation import Violation
    from labrys.control.sim.watch import Watch
    from labrys.control.sim.world import World
    from labrys.node.answers import Answer
    from labrys.node.api import Call
    from labrys.node.audit import AUDIT_EVERY, Audit, DivergedState
    from labrys.node.bugs import api
    from labrys.node.bugs.careless import Unwatched
    from labrys.node.bugs.leases import WallClockLease
    from labrys.node.commands import Delete
    from labrys.node.configuration import Configuration
    from labrys.node.effects import Restored, SnapshotMeta
    from labrys.node.http import Clients
    from labrys.node.machine import Machine
    from labrys.node.messages import HardState, InstallRequest, RecallReply, StateReport
    from labrys.node.raft import Config, Raft
    from labrys.node.recall import Recall
    from labrys.node.service import Service
    from labrys.node.snapshots import Snapshots, Unsound
    from labrys.node.telling import Teller

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning")
THREE = Configuration(("n1", "n2", "n3"))
EMPTY = Restored(HardState(1), SnapshotMeta(0, 0, THREE), [])
OPS = [Op(OpType.INVOKE, 0, "read", 0, 1000), Op(OpType.OK, 0, "read", 1, 5000)]


def follower(kind=Raft):
    return kind(Config("n1"), EMPTY, rng=random.Random(1), now_ms=0)


def test_recall_hears_of_a_new_cluster():
    recall = Recall(7)
    assert not recall.is_new_cluster("n1", THREE)
    recall.hear(sender="n2", reply=RecallReply(7, 0, 0, 0, True))
    assert recall.is_new_cluster(me="n1", configuration=THREE)


def test_an_audit_finds_the_node_that_differs():
    audit = Audit("n1")
    audit.hear("n1", audit.note(AUDIT_EVERY, 1), THREE)
    audit.hear("n2", StateReport(AUDIT_EVERY, 2), THREE)
    ((_, told),) = audit.hear("n3", StateReport(AUDIT_EVERY, 2), THREE)
    with pytest.raises(DivergedState):
        audit.check(told=told)
    unwatched = Unwatched("n1")
    assert unwatched.hear("n1", unwatched.note(AUDIT_EVERY, 1), THREE) == []
    unwatched.check(told=told)


@pytest.mark.parametrize(
    "base",
    [
        Service,
        api.CasAtPropose,
        api.AnswerByIndex,
        api.AckOnForward,
        api.MixReplies,
        api.TxnInPieces,
    ],
)
def test_a_service_calls_the_note_office_of_its_subclass(base):
    class Own(base):
        def note_office(self):
            super().note_office()
            noted.append(self)

    noted = []
    alone = Restored(HardState(1), SnapshotMeta(0, 0, Configuration(("n1",))), [])
    raft = Raft(Config("n1"), alone, random.Random(1), 0)
    raft.tick(60_000)
    raft.effects()
    raft.persisted(raft.term, 0)
    service = Own(raft, Machine(), Mock(), lambda: 0, 1000, 1, lambda: 0)
    service.execute(Delete("x"), Mock())
    service.propose()
    assert noted == [service]


def test_a_stirred_connection_is_the_last_one():
    clients, first, second = Clients(Mock()), Mock(), Mock()
    clients.enter(first)
    clients.enter(second)
    clients.stir(first)
    assert list(clients._connections) == [second, first]


def test_a_teller_tells_a_change_once():
    teller, raft = Teller(Mock()), follower(WallClockLease)
    assert [teller.tell(raft, durable_term=1) for _ in range(2)] == [True, False]


def test_snapshots_refuse_a_piece_after_a_gap():
    snapshots = Snapshots(Path("/data"), "cluster", SimDisk())
    assert snapshots.receive(piece=InstallRequest(1, 1, 5, 1, 0, b"ab")) is None
    with pytest.raises(Unsound):
        snapshots.receive(piece=InstallRequest(1, 1, 5, 1, 9, b"cd"))
    assert snapshots.unsound == []


def test_compiling_refuses_an_operation_of_another_model():
    subject = Subject(Reading(Txn()), list(History(OPS).operations))
    with pytest.raises(HistoryError):
        subject.compile()


def test_a_timeline_has_the_times_by_index():
    assert Timeline(OPS).time_us == {0: 1, 1: 5}
    assert 2 not in Timeline(OPS).time_us


def test_a_summary_is_a_reason():
    said = SimpleNamespace(verdict=Verdict.INVALID, summary="lost")
    assert reasons(Verdict.INVALID, {"own": said}, []) == ["own: lost"]


def test_a_storm_of_ones_own_rages_and_is_told_to_end():
    system, timer = Mock(), Mock()

    class Own(Storm):
        def begin(self):
            self.rage(is_told=lambda seconds: self.kills == 2)

        def tell(self):
            timer.stop()

        def has_ended(self, timeout_s):
            return True

    fault = RestartStorm(Mock(nodes=["n1"]), system, StormOptions())
    fault.make = lambda node, up_s, seed: Own(system, node, up_s, seed)
    fault.apply(Mock(Planned, targets=["n1"], plan={"up_ms": 5, "seed": "1"}))
    fault.tear_down()
    assert (system.kill.call_count, timer.stop.call_count) == (2, 1)


def test_a_disk_is_told_a_command():
    env = Mock(**{"run.return_value": Mock(code=0, out='{"done": 1}')})
    assert Layer(env, Mock(data_dir=str)).tell("n1", "lie", writeback_s=3) == {"done": 1}
    assert '{"do": "lie", "writeback_s": 3}' in env.run.call_args.args[1]


def test_a_simulated_machine_gets_commands_and_breaks_a_promise():
    broken = []
    env = SimEnvironment(World(1), ["n1"], datetime.now(UTC), Watch(broken.append, lambda: True))
    machine = env.machines["n1"]
    SimLayer(env, Mock()).tell("n1", "lie", writeback_s=3)
    assert machine.disk.lies is not None
    machine.break_promise(violation=Violation("wrong"))
    assert broken == ["wrong"]


def test_a_flush_makes_bytes_durable():
    inode = Inode()
    inode.content += b"abc"
    inode.durable_bytes = 1
    SimDisk().flush(inode)
    assert inode.durable_bytes == 3


def test_what_was_vouched_for_must_be_kept():
    before = Kept.found(EMPTY)
    Kept.found(EMPTY).follows("n1", before)
    before.vouch(term=1, index=4)
    with pytest.raises(Violation):
        Kept.found(EMPTY).follows("n1", before)


def test_an_answer_must_know_an_index():
    class Strict(Watch):
        def answer(self, raft, must_know, answer):
            super().answer(raft, must_know + 1, answer)

    watch, strict, answer = Watch(Mock(), Mock()), Strict(Mock(), Mock()), Answer(404, b"")
    watch.answer(follower(), len(watch.promises.committed), answer)
    with pytest.raises(Violation):
        watch.answer(follower(), must_know=1, answer=answer)
    with pytest.raises(Violation):
        strict.answer(follower(), strict.ask(Call("GET", b"/v1/kv/x", b"")), answer)
