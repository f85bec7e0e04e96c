"""Each promise that is looked after in a simulation is seen to be broken by a seeded bug."""

import contextlib
import random
from itertools import combinations

import pytest
from tests.control.sim.sim_rig import Rig, running
from tests.node.cluster import Cluster, play

from labrys.control.sim.raftkv.invariants.configurations import are_disjoint
from labrys.control.sim.raftkv.invariants.confirmations import Confirmations
from labrys.control.sim.raftkv.invariants.persisted import PersistedState
from labrys.control.sim.raftkv.invariants.replica import Replica
from labrys.control.sim.raftkv.invariants.safety import Invariants
from labrys.control.sim.raftkv.invariants.violation import Violation
from labrys.node.bugs import BUGS
from labrys.node.bugs.sessions import DuplicateSaysOk, ExecuteAgain
from labrys.node.bugs.unchecked import UncheckedRaft
from labrys.node.raft.configuration import Configuration
from labrys.node.raft.core import Raft
from labrys.node.raft.effects import Persist, SnapshotMeta
from labrys.node.raft.messages import AppendReply, Entry, HardState, VoteReply
from labrys.node.state_machine.commands import (
    Add,
    Batch,
    Cas,
    Delete,
    Once,
    OpenSession,
    Put,
    Request,
    Txn,
    encode_request,
)
from labrys.node.state_machine.machine import Machine

THREE = Configuration(("n1", "n2", "n3"))
BASE = SnapshotMeta(0, 0, THREE)


class FallingCommit(UncheckedRaft):
    """Forgets with each new term how far it had applied."""

    def _become_follower(self, term: int, leader: str | None) -> None:
        if term > self.term and self.applied > self.log.base_index + 2:
            self.commit = self.applied = self.applied - 2
        super()._become_follower(term, leader)


@pytest.mark.parametrize(
    ("promise", "bug"),
    [
        ("election safety", "vote-twice"),
        ("election safety", "speak-after-step-down"),
        ("log matching", "ignore-previous-term"),
        ("leader completeness", "any-log-wins"),
        ("commit rule", "commit-old-term"),
        ("state machine safety", "commit-beyond-vouched"),
        ("acknowledgements", "count-late-success"),
        ("acknowledgements", "own-copy-at-once"),
        ("durability", "early-ack"),
        ("persisted state", "ack-before-disk"),
        ("persisted state", "vote-before-disk"),
        ("persisted state", "cut-on-every-append"),
        ("configuration safety", "change-at-once"),
        ("configuration safety", "next-step-too-early"),
        ("monotone commit", None),
    ],
)
def test_a_promise_is_seen_to_be_broken_by(promise: str, bug: str | None) -> None:
    core = BUGS[bug].parts.raft if bug else FallingCommit
    told = []
    for seed in range(600):
        try:
            play(seed, size=3 + 2 * (seed % 2), core=core, must_recover=False)
        except Violation as violation:
            told.append(str(violation).partition(":")[0])
            if told[-1] == promise:
                return
    pytest.fail(f"{bug} broke {set(told)} only")


@pytest.mark.parametrize("has_own", [True, False])
def test_nobody_can_be_elected_without_what_is_committed(has_own: bool) -> None:
    """Figure 8 of the paper, at the moment when the leader of term 4 commits an entry of term 2.

    Two more elections later n5 would cut it; an entry of the leader's own term prevents that.
    """
    cluster = Cluster(5, 1)
    first, old, other, own = (Entry(n, b"%d" % n) for n in (1, 2, 3, 4))
    logs = {
        **dict.fromkeys(("n1", "n2", "n3"), (first, old, own) if has_own else (first, old)),
        "n4": (first,),
        "n5": (first, other),
    }
    disks = {
        name: PersistedState(SnapshotMeta(0, 0, cluster.initial), HardState(4)) for name in logs
    }
    for name, entries in logs.items():
        disks[name].write(name, Persist(4, len(entries), None, 1, entries))
    cluster.invariants.committed += [(first, 1), (old, 4)]
    can_be_lost = pytest.raises(
        Violation, match="leader completeness: entry 2 is committed, but n5"
    )
    with contextlib.nullcontext() if has_own else can_be_lost:
        cluster.invariants.is_there_to_stay(cluster.up("n1"), [2], disks, [cluster.initial])


# ---- what disks hold ----------------------------------------------------------------------------


def kept(term: int, vote: str | None = None, entries: int = 0) -> PersistedState:
    disk = PersistedState(BASE, HardState(term, vote))
    batch = Persist(term, entries, None, 1, tuple(Entry(1, b"%d" % n) for n in range(entries)))
    disk.write("n1", batch)
    return disk


def test_a_vote_that_is_told_is_on_disk() -> None:
    kept(5, "n2").say("n1", "n2", VoteReply(5, granted=True, pre=False))
    kept(6, "n3").say("n1", "n2", VoteReply(5, granted=True, pre=False))
    kept(4).say("n1", "n2", VoteReply(5, granted=True, pre=True))
    for disk in (kept(5, "n3"), kept(5), kept(4, "n2")):
        with pytest.raises(Violation, match="persisted state"):
            disk.say("n1", "n2", VoteReply(5, granted=True, pre=False))


def test_what_is_acknowledged_is_on_disk_and_stays_there() -> None:
    reply = AppendReply(5, 1, success=True, index=3)
    with pytest.raises(Violation, match="persisted state"):
        kept(5, entries=2).say("n1", "n2", reply)
    disk = kept(5, entries=3)
    disk.say("n1", "n2", reply)
    disk.write("n1", Persist(5, 4, None, 2, (*disk.entries[1:], Entry(5, b"x"))))
    with pytest.raises(
        Violation, match="acknowledged its log up to index 3 in term 5, then dropped that entry"
    ):
        disk.write("n1", Persist(5, 2, None, 2, (Entry(1, b"1"),)))


def test_a_snapshot_takes_nothing_away_that_was_acknowledged() -> None:
    for kept_behind in ((Entry(1, b"2"),), ()):
        disk = kept(5, entries=3)
        disk.say("n1", "n2", AppendReply(5, 1, success=True, index=3))
        batch = Persist(5, 2 + len(kept_behind), None, 3, kept_behind, SnapshotMeta(2, 1, THREE))
        broken = pytest.raises(Violation, match="then dropped that entry")
        with contextlib.nullcontext() if kept_behind else broken:
            disk.write("n1", batch)


def test_in_a_newer_term_what_was_acknowledged_may_go() -> None:
    disk = kept(5, entries=3)
    disk.say("n1", "n2", AppendReply(5, 1, success=True, index=3))
    disk.write("n1", Persist(6, 2, HardState(6), 2, (Entry(6, b"new"),)))


def test_what_was_told_is_found_after_a_restart() -> None:
    before = kept(5, "n2", entries=3)
    before.say("n1", "n2", AppendReply(5, 1, success=True, index=3))
    kept(5, "n2", entries=3).follows("n1", before)
    kept(6, entries=1).follows("n1", before)
    for found in (kept(4, "n2", 3), kept(5, None, 3), kept(5, "n3", 3), kept(5, "n2", 2)):
        with pytest.raises(Violation, match="persisted state"):
            found.follows("n1", before)


@pytest.mark.parametrize("bug", ["rejoin-as-voter", None])
def test_a_node_that_lost_its_data_takes_no_part_before_it_knows_the_log(bug: str | None) -> None:
    with running(bug=bug) as rig:
        node = rig.followers()[0]
        for number in range(5):
            rig.put(rig.leader(), "k", number)
        rig.system.kill(node)
        rig.machine(node).lose_data()
        rig.system.start(node)
        rig.stage.sleep(2.0)
        told = rig.stage._watch.broken
    assert (told is None) if bug is None else "lost its data and resumed voting" in str(told)


@pytest.mark.parametrize("bug", ["lease-across-pause", None])
def test_nobody_is_elected_while_another_leader_trusts_its_lease(bug: str | None) -> None:
    with running(bug=bug) as rig:
        rig.system.pause(rig.leader())
        rig.stage.sleep(2.0)
        told = rig.stage._watch.broken
    assert (told is None) if bug is None else str(told).startswith("leases: ")


def test_an_entry_that_was_changed_on_a_disk_is_seen() -> None:
    promises = Invariants()
    told = kept(5)
    promises.store("n1", told, Persist(5, 2, None, 1, (Entry(1, b"a"), Entry(2, b"b"))))
    promises.find("n1", told)
    changed = kept(5)
    changed.write("n1", Persist(5, 2, None, 1, (Entry(1, b"a"), Entry(2, b"c"))))
    with pytest.raises(
        Violation, match="log matching: n1 restarted with a different entry at index 2"
    ):
        promises.find("n1", changed)


def settled() -> tuple[Cluster, Raft, str]:
    """Three nodes with equal logs, the leader among them, and one that follows it."""
    cluster = Cluster(3, 1)
    leader = cluster.up(cluster.elect())
    cluster.drain()
    return cluster, leader, next(name for name in cluster.names if name != leader.id)


def test_terms_never_fall_in_a_log() -> None:
    invariants = Invariants()
    disk = PersistedState(BASE, HardState(3))
    entries = (Entry(2, b"a"), Entry(3, b"b"), Entry(2, b"c"))
    with pytest.raises(Violation, match=r"term 2 at index 3, after .* later term 3"):
        invariants.store("n1", disk, Persist(3, 3, None, 1, entries))
    with pytest.raises(Violation, match=r"term 2 at index 3, after .* later term 3"):
        invariants.find("n1", disk)


def test_a_follower_acknowledges_only_what_its_leader_has() -> None:
    cluster, leader, follower = settled()
    disk = cluster.members[follower].disk
    reply = AppendReply(leader.term, 1, success=True, index=leader.log.last_index)
    cluster.invariants.say(follower, disk, leader.id, reply, leader)
    disk.entries[-1] = Entry(0, b"of another leader")
    with pytest.raises(Violation, match=f"acknowledgements: {follower} acknowledged index"):
        cluster.invariants.say(follower, disk, leader.id, reply, leader)


# ---- members ------------------------------------------------------------------------------------


def test_a_snapshot_of_a_newer_term_says_who_the_members_are() -> None:
    disk = kept(5, entries=4)
    assert disk.configuration == THREE
    disk.snapshot = SnapshotMeta(2, 1, Configuration(("n1",)))
    assert disk.configuration == THREE, "it is older than the log"
    disk.snapshot = SnapshotMeta(3, 2, Configuration(("n1",)))
    assert disk.configuration.voters == ("n1",)


def test_a_node_follows_the_newest_members_in_its_log() -> None:
    cluster, leader, _ = settled()
    disk = cluster.members[leader.id].disk
    cluster.invariants.govern(leader, disk)
    leader._configurations.append((leader.log.last_index, Configuration((leader.id,))))
    with pytest.raises(Violation, match=f"{leader.id} uses the configuration .*: {leader.id}, but"):
        cluster.invariants.govern(leader, disk)
    leader.extend_log([Entry(leader.term, b"not on disk yet")])
    cluster.invariants.govern(leader, disk)


def test_majorities_of_one_step_of_a_change_meet() -> None:
    old, new = ("n1", "n2", "n3"), ("n3", "n4", "n5")
    joint = Configuration(voters=new, outgoing=old)
    assert are_disjoint(Configuration(old), Configuration(new))
    assert not are_disjoint(Configuration(old), joint)
    assert not are_disjoint(joint, Configuration(new))
    assert not are_disjoint(Configuration(old), Configuration((*old, "n4")))


# ---- sessions and states ------------------------------------------------------------------------


def committed(machine: type[Machine]) -> None:
    """A command of a session stands in the log twice, with others before and between."""
    replica = Replica(machine())
    commands: list[Request] = [
        OpenSession(60_000, 0), Once(1, 1, Add("k", 1)), Once(1, 2, Add("k", 1)),
        Once(1, 1, Add("k", 1)), Once(1, 2, Add("k", 1)),
    ]  # fmt: skip
    for index, command in enumerate(commands, 1):
        replica.execute(index, Entry(1, encode_request(command)))


@pytest.mark.parametrize("bug", [ExecuteAgain, DuplicateSaysOk])
def test_a_command_of_a_session_counts_once_and_is_answered_alike(bug: type[Machine]) -> None:
    committed(Machine)
    with pytest.raises(Violation, match="exactly-once sessions: command 1 of session 1"):
        committed(bug)


def test_a_state_that_the_log_does_not_lead_to_is_seen() -> None:
    replica, right, wrong = Replica(Machine()), Machine(), Machine()
    for index, value in enumerate((b'["put","k",1]', b'["put","k",2]'), 1):
        replica.execute(index, Entry(1, value))
        right.apply(index, value)
    replica.remember(2)
    replica.compare("n1", 2, right)
    wrong.apply(1, b'["put","k",2]')
    replica.compare("n1", 1, wrong)  # not noted
    with pytest.raises(Violation, match="state machine safety: n1 has the state"):
        replica.compare("n1", 2, wrong)


def test_what_a_snapshot_lacks_of_the_sessions_is_seen() -> None:
    replica, right = Replica(Machine()), Machine()
    for index, command in enumerate((OpenSession(60_000, 0), Once(1, 1, Add("k", 1))), 1):
        replica.execute(index, Entry(1, encode_request(command)))
        right.apply(index, encode_request(command))
    replica.remember(2)
    replica.compare("n1", 2, Machine.restored(right.freeze().records()))
    wrong = Machine.restored(right.freeze().records())
    wrong.sessions.by_id[1].kept.clear()
    assert wrong.state_hash == right.state_hash
    with pytest.raises(Violation, match=r"n1 has .* for session 1 at index 2"):
        replica.compare("n1", 2, wrong)


def test_an_answer_has_a_revision_at_which_its_key_changed() -> None:
    replica = Replica(Machine())
    commands: list[Request] = [
        Put("a", 1), Txn((("w", "b", 1), ("r", "a", None), ("append", "c", 1), ("w", "b", 2))),
        Cas("a", 5, 6), OpenSession(60_000, 0), Once(4, 1, Batch((Add("a", 1), Delete("x"),
        Delete("a")))), Once(4, 1, Batch((Add("a", 1), Delete("x"), Delete("a")))), Put("c", 2),
    ]  # fmt: skip
    for index, command in enumerate(commands, 1):
        replica.execute(index, Entry(1, encode_request(command)))
    changed = ["a", "b", "c", "a", "a", "c"]
    for revision, key in enumerate(changed, 1):
        replica.check_answer("n1", key, revision)
        with pytest.raises(Violation, match=rf"revision {revision} .* changed {key}"):
            replica.check_answer("n1", "d", revision)
    with pytest.raises(Violation, match=r"revision 7 .* changed nothing"):
        replica.check_answer("n1", "c", 7)


def test_a_read_is_confirmed_by_a_majority_that_followed_its_leader_after_it_began() -> None:
    confirmations, leaders = Confirmations(), {1: "n1", 2: "n2"}
    confirmations.note("n2", AppendReply(1, 1, success=True, index=0))
    begun = confirmations.now()

    def answers() -> None:
        confirmations.check("n1", begun, leaders, [THREE])

    for of_no_use in (AppendReply(2, 0, success=False, index=0), VoteReply(1, True, False)):
        confirmations.note("n3", of_no_use)
        with pytest.raises(Violation, match="reads: n1 answered"):
            answers()
    confirmations.note("n3", AppendReply(1, 2, success=False, index=5))
    answers()


# ---- whole nodes --------------------------------------------------------------------------------


def broken(bug: str | None) -> str | None:
    """Which promise three nodes break under writes, snapshots, reads and kills."""
    with running(bug=bug, system_options={"snapshot-entries": 5}) as rig:
        rng = random.Random(1)
        for number in range(60):
            live_a_little(rig, rng, number)
            if rig.stage._watch.broken is not None:
                break
        return rig.stage._watch.broken


def live_a_little(rig: Rig, rng: random.Random, number: int) -> None:
    node = rng.choice(rig.stage.env.nodes)
    with contextlib.suppress(OSError, KeyError):  # refused, or no answer
        rig.put(node, f"k{number % 3}", number)
        rig.get(rng.choice(rig.stage.env.nodes), "k0")
    if number % 10 == 9:
        rig.system.kill(node)
        rig.stage.sleep(0.2)
        rig.system.start(node)
        rig.stage.sleep(1.0)


def test_answers_of_a_whole_node_are_checked(monkeypatch: pytest.MonkeyPatch) -> None:
    with running() as rig:
        rig.put("n1", "a%20key%2F", 1)
        rig.put("n2", "k", 2)
        assert rig.get("n3", "a%20key%2F") == 1
        assert rig.stage._watch.broken is None
        right = Machine.get
        monkeypatch.setattr(Machine, "get", lambda self, key: right(self, "k"))
        with contextlib.suppress(OSError):  # The run would end here.
            rig.get("n3", "k2")
        assert str(rig.stage._watch.broken).startswith(
            "answers: n3 returned revision 5 for the key k2"
        )


@pytest.mark.parametrize("bug", ["skip-fsync", None])
def test_what_is_told_is_flushed(bug: str | None) -> None:
    rig = Rig(bug=bug)
    with rig.stage.entered():
        rig.system.start_all()
        rig.stage.sleep(2.0)
        told = rig.stage._watch.broken
        rig.stage.env.destroy()
    assert (told is None) if bug is None else "bytes of it are not flushed" in str(told)


@pytest.mark.parametrize(
    ("bug", "promise"),
    [
        ("stale-read", "reads"),
        ("snapshot-fuzzy", "state machine safety"),
        ("snapshot-off-by-one", "state machine safety"),
        ("lose-tail", "persisted state"),
        ("forget-vote", "persisted state"),
        (None, None),
    ],
)
def test_promises_of_whole_nodes(bug: str | None, promise: str | None) -> None:
    told = broken(bug)
    assert (told.partition(":")[0] if told is not None else None) == promise, told


def test_disjoint_quorums_agree_with_a_search_through_all_subsets() -> None:
    nodes = [f"n{number}" for number in range(6)]
    subsets = [{*each} for count in range(7) for each in combinations(nodes, count)]
    for rng in map(random.Random, range(200)):
        halves = [tuple(rng.sample(nodes, rng.randint(least, 5))) for least in (1, 0, 1, 0)]
        one, other = Configuration(*halves[:2]), Configuration(*halves[2:])
        found = any(one.has_quorum(each) and other.has_quorum({*nodes} - each) for each in subsets)
        assert are_disjoint(one, other) is found


def test_quorums_of_the_largest_cluster_can_be_compared() -> None:
    nodes = tuple(f"n{number}" for number in range(253))
    assert not are_disjoint(Configuration(nodes), Configuration(nodes[1:], nodes))
