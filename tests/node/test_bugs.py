"""What the seeded bugs do that the correct node does not.

Most faults of the core are convicted in `test_model` and `test_raft`, some of the whole node in
`tests/control/sim/raftkv/invariants/test_sim_invariants.py`; the others are here.
"""

import random
from collections.abc import Callable
from pathlib import Path
from typing import Any, cast

import msgspec
import pytest
from tests.node.cluster import Cluster
from tests.node.cores import restored
from tests.node.mutants import MUTANTS
from tests.node.one_service import Fixture

from labrys.control.sim.raftkv.disk import SimDisk, sound
from labrys.node.answers import Answer, fault
from labrys.node.api import Api, Call
from labrys.node.bugs import BUGS, SUBJECTS, Bug
from labrys.node.limits import Limits
from labrys.node.outcome import Outcome
from labrys.node.raft.config import Config
from labrys.node.raft.configuration import Configuration, encode_configuration
from labrys.node.raft.core import Raft
from labrys.node.raft.effects import Persist, SnapshotMeta
from labrys.node.raft.messages import (
    AppendReply,
    AppendRequest,
    Entry,
    ForwardReply,
    ForwardRequest,
    HardState,
    InstallRequest,
)
from labrys.node.service import Service
from labrys.node.state_machine.commands import (
    Add,
    Cas,
    LimitSessions,
    Once,
    OpenSession,
    Put,
    Request,
    Txn,
    encode_request,
)
from labrys.node.state_machine.machine import Machine
from labrys.node.storage.durable_log import Storage

ROOT = Path(__file__).parents[2]
DATA = Path("/data")
THREE = Configuration(("n1", "n2", "n3"))
FOUR = Configuration(("n1", "n2", "n3", "n4"))


def bugs(name: str) -> pytest.MarkDecorator:
    """The same test for the correct node and for a faulty one: `bug` is None, or the fault."""
    return pytest.mark.parametrize("bug", [None, BUGS[name]], ids=["correct", name])


# ---- the catalogue ------------------------------------------------------------------------------


def test_every_bug_says_what_goes_wrong_where_it_was_seen_and_who_sees_it() -> None:
    assert len(BUGS) >= 30
    for name, bug in BUGS.items():
        assert len(bug.description) <= 80, name
        assert bug.mechanism.endswith("."), name
        assert bug.seen_in, name
        assert bug.seen_by.split()[0].strip(",") in ("raft", "linearizable", "transactions"), name


def test_no_two_bugs_are_the_same_node() -> None:
    parts = [msgspec.structs.astuple(bug.parts) for bug in BUGS.values()]
    assert len({*parts}) == len(parts)


def test_the_page_of_the_bugs_names_all_of_them() -> None:
    page = (ROOT / "docs" / "bugs.md").read_text()
    missing = [name for name, bug in BUGS.items() if f"`{name}` | {bug.description}" not in page]
    assert not missing, "run python -m benchmarks.bugs --hunts 0"


DIRECTED = {
    "lease-wall-clock", "snapshot-fuzzy", "snapshot-torn", "execute-again", "forget-answers",
    "duplicate-says-ok", "local-expiry", "local-cache", "skip-fsync", "ignore-flush-error",
    "trust-page-cache", "skip-checksum", "cut-the-middle", "leave-torn-tail", "unknown-as-failure",
    "cas-at-propose", "answer-by-index", "ack-on-forward", "mix-replies", "txn-in-pieces",
    "execute-forgotten", "half-refused", "full-means-failed", "too-long-means-failed",
}  # fmt: skip
"""Here, in `test_storage` or in `test_sim_promises`."""


def test_every_bug_has_a_test() -> None:
    assert set(BUGS) == (set(MUTANTS) | DIRECTED) & set(BUGS)
    assert set(SUBJECTS) >= {"elections", "log", "commit", "reads", "leases", "snapshots"}


# ---- leases -------------------------------------------------------------------------------------


class WallClock:
    """A wall clock that can be set."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.ahead_ms = 1_700_000_000_000

    def __call__(self) -> int:
        return self.cluster.now_ms + self.ahead_ms


def core(bug: Bug | None) -> type[Raft]:
    return bug.parts.raft if bug else Raft


@bugs("lease-wall-clock")
def test_lease_by_the_wall_clock_outlasts_the_office_when_that_clock_is_set_back(
    monkeypatch: pytest.MonkeyPatch, bug: Bug | None
) -> None:
    cluster = Cluster(3, 1, core(bug))
    wall = WallClock(cluster)
    monkeypatch.setattr(core(bug), "wall_ms", wall, raising=False)
    leader = cluster.up(cluster.elect())
    assert leader.has_lease(cluster.now_ms)
    cluster.now_ms += leader.config.lease_ms + 1
    assert not leader.has_lease(cluster.now_ms), "both agree while the clock is right"
    wall.ahead_ms -= 1000
    assert leader.has_lease(cluster.now_ms) is (bug is not None)


@bugs("lease-from-answer")
def test_lease_from_an_answer_that_comes_late_outlasts_the_loyalty_of_the_followers(
    bug: Bug | None,
) -> None:
    cluster = Cluster(3, 1, core(bug))
    leader = cluster.up(cluster.elect())
    cluster.now_ms += leader.config.heartbeat_ms
    cluster.tick(leader.id)
    cluster.now_ms += 200
    cluster.drain()
    cluster.now_ms += leader.config.lease_ms - 100
    assert leader.has_lease(cluster.now_ms) is (bug is not None)


@bugs("lease-across-pause")
def test_lease_that_held_before_a_pause_does_not_hold_after_it(bug: Bug | None) -> None:
    cluster = Cluster(3, 1, core(bug))
    leader = cluster.up(cluster.elect())
    cluster.now_ms += 10_000
    assert leader.has_lease(cluster.now_ms) is (bug is not None)


@bugs("lease-after-handing-over")
def test_who_has_called_another_one_to_campaign_has_no_lease(bug: Bug | None) -> None:
    cluster = Cluster(3, 1, core(bug))
    leader = cluster.elect()
    cluster.transfer(leader, None)
    assert cluster.up(leader).has_lease(cluster.now_ms) is (bug is not None)


# ---- what is executed, and the log beside a snapshot ---------------------------------------------


@bugs("skip-the-rest")
def test_what_is_too_much_at_once_is_executed_later(bug: Bug | None) -> None:
    raft = follower(bug, 1, 1, 1, 1, apply_count_max=2)
    raft.step("n2", AppendRequest(1, 4, 1, (), 4, 1), 1)
    executed = [entry.command for _ in range(3) for entry in raft.effects().committed]
    assert executed == [b"1", b"2", b"3", b"4"][: 4 if bug is None else 2]


def follower(bug: Bug | None, *terms: int, **limits: int) -> Raft:
    """n1 with an entry for each term."""
    entries = [Entry(term, b"%d" % index) for index, term in enumerate(terms, 1)]
    state = HardState(terms[-1])
    return core(bug)(
        Config("n1", **limits), restored(("n1", "n2", "n3"), state, entries), random.Random(0), 0
    )


def install(raft: Raft, index: int, term: int) -> bool:
    """Let a follower receive a whole snapshot of n2, which leads term 3."""
    raft.step("n2", InstallRequest(3, 1, index, term, 0, b"all", True), 1)
    return raft.installed(SnapshotMeta(index, term, THREE))


@bugs("snapshot-older")
def test_a_snapshot_that_comes_late_replaces_nothing(bug: Bug | None) -> None:
    raft = follower(bug, 1, 1)
    raft.step("n2", InstallRequest(3, 1, 1, 1, 0, b"all", True), 1)
    raft.step("n2", AppendRequest(3, 2, 1, (), 2, 2), 2)
    assert raft.installed(SnapshotMeta(1, 1, THREE)) is (bug is not None)


@bugs("snapshot-drops-tail")
def test_entries_that_follow_a_snapshot_stay(bug: Bug | None) -> None:
    raft = follower(bug, 1, 1, 1)
    assert install(raft, 2, 1)
    assert raft.log.last_index == (3 if bug is None else 2)


@bugs("snapshot-keeps-tail")
def test_entries_that_contradict_a_snapshot_go(bug: Bug | None) -> None:
    raft = follower(bug, 1, 1, 1)
    assert install(raft, 2, 2)
    assert raft.log.last_index == (2 if bug is None else 3)


def with_change(bug: Bug | None) -> Raft:
    """A follower whose last entry adds n4."""
    raft = follower(bug, 1)
    change = Entry(1, encode_configuration(FOUR), is_configuration=True)
    raft.step("n2", AppendRequest(1, 1, 1, (change,), 1, 1), 1)
    raft.effects()
    return raft


@bugs("snapshot-newest-members")
def test_a_snapshot_has_the_members_of_its_index(bug: Bug | None) -> None:
    meta = with_change(bug).meta_at_applied()
    assert meta.index == 1
    assert meta.configuration.voters == (THREE if bug is None else FOUR).voters


@bugs("snapshot-stale-members")
def test_a_snapshot_replaces_members_that_were_not_committed(bug: Bug | None) -> None:
    raft = with_change(bug)
    assert install(raft, 2, 2)
    assert raft.configuration.voters == (THREE if bug is None else FOUR).voters


# ---- the store, its sessions and its snapshots --------------------------------------------------


def machine(bug: Bug | None) -> Machine:
    return (bug.parts.machine if bug else Machine)()


def execute(state: Machine, *commands: Request) -> None:
    for index, command in enumerate(commands, 1):
        state.apply(index, encode_request(command))


@bugs("forget-answers")
def test_what_was_executed_before_a_snapshot_is_not_executed_after_it(bug: Bug | None) -> None:
    state = machine(bug)
    once = Once(1, 1, Add("k", 1))
    execute(state, OpenSession(60_000), once)
    state = type(state).restored(state.freeze().records())
    state.apply(3, encode_request(once))
    assert state.get("k").value == (1 if bug is None else 2)


@bugs("execute-forgotten")
def test_a_command_whose_answer_was_dropped_is_not_executed_again(bug: Bug | None) -> None:
    state = machine(bug)
    once = [Once(2, seq, Add("k", 1)) for seq in (1, 2)]
    execute(state, LimitSessions(answers=1), OpenSession(60_000), *once, once[0])
    assert state.get("k").value == (2 if bug is None else 3)


@bugs("half-refused")
def test_a_refused_transaction_leaves_nothing(bug: Bug | None) -> None:
    state = machine(bug)
    refused = Txn((("w", "a", 1), ("w", "b", 2), ("append", "b", 3), ("w", "c", 4)))
    assert state.apply(1, encode_request(refused)) == Outcome("wrong-type", 0, 2)
    assert [state.get(key).value for key in "abc"] == [
        *((None, None) if bug is None else (1, 2)),
        None,
    ]


@bugs("duplicate-says-ok")
def test_a_duplicate_gets_the_first_answer(bug: Bug | None) -> None:
    state = machine(bug)
    execute(state, OpenSession(60_000), Put("k", 1))
    first, again = (state.apply(3, encode_request(Once(1, 1, Cas("k", 9, 2)))) for _ in range(2))
    assert (first == again) is (bug is None)


@bugs("local-expiry")
def test_sessions_end_by_what_stands_in_the_log(bug: Bug | None) -> None:
    def hash_at(wall_ms: int) -> int:
        fixture = Fixture(kind=bug.parts.service if bug else Service)
        fixture.service.machine = machine(bug)
        fixture.service._wall_ms = lambda: wall_ms
        commands = (OpenSession(1000, 0), Once(1, 1, Put("k", 1), 10))
        fixture.service.apply(1, [Entry(1, encode_request(each)) for each in commands])
        return fixture.service.machine.state_hash

    assert (hash_at(0) == hash_at(50_000)) is (bug is None)


@bugs("local-cache")
def test_what_a_command_does_depends_on_the_state_alone(bug: Bug | None) -> None:
    state = machine(bug)
    execute(state, Put("k", 1))
    again = type(state).restored(state.freeze().records())
    for each in (state, again):
        each.apply(2, encode_request(Cas("k", 1, 2)))
    assert (state.state_hash == again.state_hash) is (bug is None)


@bugs("snapshot-fuzzy")
def test_a_snapshot_is_of_one_moment(bug: Bug | None) -> None:
    state = machine(bug)
    execute(state, Put("k", 1))
    frozen = state.freeze()
    state.apply(2, encode_request(Put("k", 2)))
    assert type(state).restored(frozen.records()).get("k").value == (1 if bug is None else 2)


@bugs("snapshot-torn")
def test_a_snapshot_has_its_name_when_it_is_durable(bug: Bug | None) -> None:
    parts = bug.parts if bug else None
    disk = SimDisk()
    state = Machine()
    execute(state, Put("k", "x" * 2000))
    with (parts.storage if parts else Storage)(DATA, "n1", disk=disk) as storage:
        storage.snapshots.write(SnapshotMeta(1, 1, THREE), state.freeze().records())
    found = {
        _value(disk.after_crash(0.5, random.Random(seed)), parts or BUGS["lose-tail"].parts)
        for seed in range(20)
    }
    assert (found == {"x" * 2000}) is (bug is None)


def _value(disk: SimDisk, parts: Any) -> object:
    with parts.storage(DATA, "n1", disk=disk) as storage:
        if storage.snapshot is None:
            return None
        state = parts.machine.restored(storage.snapshots.records(storage.snapshot.index))
        return state.get("k").value


# ---- the disk -----------------------------------------------------------------------------------


def batch(first: int, *commands: bytes) -> Persist:
    entries = tuple(Entry(1, command) for command in commands)
    return Persist(1, first + len(entries) - 1, HardState(1, "n1"), first, entries)


def written(storage: type[Storage]) -> tuple[SimDisk, bytearray]:
    """A disk with nine entries, and the content of their file."""
    disk = SimDisk()
    with storage(DATA, "n1", disk=disk) as opened:
        for index in range(1, 10):
            opened.write([batch(index, b"%d" % index)])
    return disk, disk.names_now[DATA / "log-0000000001"].content


@bugs("cut-the-middle")
def test_damage_in_the_middle_is_no_torn_end(bug: Bug | None) -> None:
    storage = bug.parts.storage if bug else Storage
    disk, content = written(storage)
    content[200] ^= 1
    if bug is None:
        with pytest.raises(Exception, match="is damaged at byte"):
            storage(DATA, "n1", disk=disk)
        return
    with storage(DATA, "n1", disk=disk) as opened:
        assert 0 < len(opened.entries) < 9


@bugs("leave-torn-tail")
def test_what_is_written_after_a_torn_end_is_found_again(bug: Bug | None) -> None:
    storage = bug.parts.storage if bug else Storage
    disk, content = written(storage)
    del content[-5:]
    with storage(DATA, "n1", disk=disk) as opened:
        assert len(opened.entries) == 8
        opened.write([batch(9, b"new")])
    with storage(DATA, "n1", disk=disk) as opened:
        assert len(opened.entries) == (9 if bug is None else 8)


def _fail_to_flush(what: str) -> None:
    if what == "flush":
        raise OSError(5, "Input/output error")


@bugs("ignore-flush-error")
def test_a_flush_that_fails_is_final(bug: Bug | None) -> None:
    disk = SimDisk()
    with (bug.parts.storage if bug else Storage)(DATA, "n1", disk=disk) as opened:
        disk.fail = _fail_to_flush
        if bug is None:
            with pytest.raises(Exception, match="the state of the disk is unknown"):
                opened.write([batch(1, b"a")])
        else:
            opened.write([batch(1, b"a")])


# ---- the service and the API --------------------------------------------------------------------


def served(bug: Bug | None) -> Fixture:
    return Fixture(kind=bug.parts.service if bug else Service)


@bugs("unknown-as-failure")
def test_what_nobody_knows_is_not_called_a_failure(bug: Bug | None) -> None:
    class Unknown:
        def execute(self, request: Request, respond: Callable[[Answer], None]) -> None:
            respond(fault(504, "timeout", False, "no result"))

        def wake(self) -> None: ...

    answers: list[Answer] = []
    api = (bug.parts.api if bug else Api)(cast(Any, Unknown()), cast(Any, Unknown()))
    api.handle(Call("PUT", b"/v1/kv/k", b'{"value":1}'), answers.append)
    assert msgspec.json.decode(answers[0].body)["definite"] is (bug is not None)


@bugs("cas-at-propose")
def test_a_cas_compares_at_its_place_in_the_log(bug: Bug | None) -> None:
    at = served(bug)
    at.lead()
    commit(at, Put("k", 1))
    at.answers.clear()
    for value in (2, 3):
        at.service.execute(Cas("k", 1, value), at.answers.append)
    commit(at)
    assert [each.status for each in at.answers] == ([200, 409] if bug is None else [200, 200])


def commit(at: Fixture, *requests: Request) -> None:
    """Execute the requests, and let a majority have all that is in the log."""
    for request in requests:
        at.service.execute(request, at.answers.append)
    at.run()
    last, term = at.raft.log.last_index, at.raft.term
    at.raft.step("n2", AppendReply(term, at.raft.round, success=True, index=last), at.now_ms)
    at.run()


@bugs("answer-by-index")
def test_another_leaders_entry_does_not_answer_a_write(bug: Bug | None) -> None:
    at = served(bug)
    at.lead()
    at.execute(Put("k", 1))
    at.run()
    index = at.raft.log.last_index
    other = AppendRequest(2, index - 1, 1, (Entry(2, b'["put","k",2]'),), index, 1)
    at.raft.step("n2", other, at.now_ms)
    at.run()
    assert [each.status for each in at.answers] == [503 if bug is None else 200]


@bugs("ack-on-forward")
def test_a_follower_answers_a_write_when_the_leader_has(bug: Bug | None) -> None:
    at = served(bug)
    at.follow("n2")
    at.execute(Put("k", 1))
    assert len(at.sent) == 1
    assert [each.status for each in at.answers] == ([] if bug is None else [200])


@bugs("full-means-failed")
def test_a_write_under_way_may_happen_although_the_disk_is_full(bug: Bug | None) -> None:
    at = served(bug)
    at.lead()
    at.execute(Put("k", 1))
    at.service.refusal = "no room"
    at.service.observe()
    assert [each.status for each in at.answers] == ([] if bug is None else [507])


@bugs("too-long-means-failed")
def test_an_answer_that_is_too_long_says_nothing_about_its_writes(bug: Bug | None) -> None:
    at = Fixture(kind=bug.parts.service if bug else Service, limits=Limits(forward_bytes=1000))
    at.lead()
    long = Txn((("w", "k", "x" * 2000), ("r", "k", None)))
    at.service.on_forward("n3", ForwardRequest(1, encode_request(long)))
    commit(at)
    (answer,) = [message for _, message in at.sent if isinstance(message, ForwardReply)]
    assert msgspec.json.decode(answer.body)["definite"] is (bug is not None)


@bugs("txn-in-pieces")
def test_a_transaction_is_seen_whole_or_not_at_all(bug: Bug | None) -> None:
    at = served(bug)
    at.lead()
    commit(at, Txn((("append", "x", 1), ("append", "y", 2))))
    seen = [at.service.machine.get(key).value for key in ("x", "y")]
    assert seen == ([[1], [2]] if bug is None else [[1], None])
    commit(at)
    assert [at.service.machine.get(key).value for key in ("x", "y")] == [[1], [2]]
    results = msgspec.json.decode(at.answers[-1].body)["results"]
    assert results == [["append", "x", 1], ["append", "y", 2]]


@bugs("mix-replies")
def test_an_answer_goes_to_whoever_asked(bug: Bug | None) -> None:
    at = served(bug)
    at.follow("n2")
    told: dict[str, list[Answer]] = {"first": [], "second": []}
    for name, answers in told.items():
        at.service.execute(Put("k", name), answers.append)
    second = cast(ForwardRequest, at.sent[1][1])
    at.service.on_forward_reply(ForwardReply(second.request_id, 200, b"{}"))
    answered = [name for name, answers in told.items() if answers]
    assert answered == (["second"] if bug is None else ["first"])


@bugs("trust-page-cache")
def test_what_a_restart_finds_after_a_failed_flush_survives_a_power_failure(
    bug: Bug | None,
) -> None:
    storage = bug.parts.storage if bug else Storage
    disk = SimDisk()
    with storage(DATA, "n1", disk=disk) as opened:
        opened.write([batch(1, b"a")])
        disk.fail = _fail_to_flush
        with pytest.raises(Exception, match="the state of the disk is unknown"):
            opened.write([batch(2, b"b")])
    disk.fail = sound
    with storage(DATA, "n1", disk=disk) as opened:
        assert [entry.command for entry in opened.entries] == [b"a", b"b"]
    with storage(DATA, "n1", disk=disk.after_crash(0, random.Random(0))) as opened:
        kept = [b"a", b"b"] if bug is None else [b"a"]
        assert [entry.command for entry in opened.entries] == kept
