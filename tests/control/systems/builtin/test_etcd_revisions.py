"""The workload `revisions`: each of its rules convicts a false response, and passes a true one."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from msgspec.structs import replace
from tests.checkers.run.test_run_checkers import Recorder
from tests.control.systems.answering import answering

from labrys.checkers.checker import Evidence
from labrys.checkers.history import FINAL, MAIN
from labrys.checkers.op import OpType
from labrys.checkers.promises.kept import Promises
from labrys.checkers.run.stats import Stats
from labrys.control.errors import UsageError
from labrys.control.scenario.resolve import resolve
from labrys.control.systems.builtin.etcd_revisions.client import Revisions
from labrys.control.systems.builtin.etcd_revisions.gateway import Known, encoded
from labrys.control.systems.builtin.etcd_revisions.watch import OpenWatch
from labrys.control.systems.builtin.etcd_revisions.workload import WORKLOADS
from labrys.workloads.client import DefiniteError

GONE = {"error": "etcdserver: mvcc: required revision has been compacted"}


def pair(revision, key="a", value="v"):
    return {"key": encoded(key), "mod_revision": str(revision), "value": encoded(value)}


def events(*revisions, **more):
    return {"events": [{"kv": pair(revision), **more} for revision in revisions]}


def deletion(revision, **more):
    return {"events": [{"kv": {"key": encoded("a"), "mod_revision": str(revision)}, **more}]}


def progress(revision):
    return {"header": {"revision": str(revision)}}


def stream(*messages):
    lines = iter(message and {"result": message} for message in messages)
    return Mock(next=lambda within_s: next(lines, None))


def watch(known, start, *messages, node="n1"):
    gateway = SimpleNamespace(
        known=known, node=node, revision=4, stream=lambda *_: stream(*messages)
    )
    return OpenWatch(gateway, start, asks_progress=False)


@pytest.fixture
def known():
    return Known(has_other_users=False)


@pytest.mark.parametrize(
    ("right", "wrong", "message"),
    [
        ([events(5, 6)], [events(4, 5)], "event came before the start"),
        ([events(5), events(6)], [events(5), events(5)], "repeated or split"),
        ([events(5)], [events(6)], "skipped its first revision"),
        ([deletion(5, type="DELETE")], [deletion(5)], "wrong type"),
        ([events(5)], [events(5, type="DELETE")], "wrong type"),
        ([events(5, 6)], [events(5, 7)], "skipped a revision"),
        ([progress(4)], [progress(3)], "notification came before the start"),
        ([events(5, 6), progress(6)], [events(5, 6), progress(5)], "notification went back"),
        ([events(5), progress(5)], [events(5), progress(6)], "overtook events"),
        (
            [events(5), events(6, prev_kv=pair(5))],
            [events(5), events(6, prev_kv=pair(5, value="other"))],
            "wrong previous value",
        ),
    ],
)
def test_watch_reports_each_revision_once_and_in_order(known, right, wrong, message):
    assert watch(known, 5, *right).check()
    with pytest.raises(AssertionError, match=message):
        watch(known, 5, *wrong).check()


@pytest.mark.parametrize(("start", "message"), [(5, "two watches disagree"), (6, "lost a part")])
def test_watches_agree_about_each_revision(known, start, message):
    both = {"events": [{"kv": pair(6)}, {"kv": pair(6, "b")}]}
    before = [events(5)] * (start == 5)
    assert watch(known, 5, events(5), both).check()
    assert watch(known, start, *before, both).check()
    with pytest.raises(AssertionError, match=message):
        watch(known, start, *before, events(6)).check()


def test_watch_from_now_starts_after_the_revision_of_its_creation(known):
    created = {"created": True, **progress(7)}
    assert watch(known, 0, created, events(8)).check()
    with pytest.raises(AssertionError, match="header of a new watch was ahead"):
        watch(known, 0, created, events(7)).check()
    with pytest.raises(AssertionError, match="before the start"):
        watch(known, 0, created, events(4)).check()


def catch_up(known, *messages):
    """Try the condition. Its write makes revision 7, and its own watch gets these messages."""
    client = Revisions("n1", "http://127.0.0.1:1", 30, known)
    client.stream, client.linearizable = lambda *_: stream(*messages), lambda *_: (7, {})
    client.catch_up()


def test_every_open_watch_has_to_reach_the_newest_revision(known):
    slow = watch(known, 5, events(5, 6), None, events(7), node="n2")
    known.watches = {"n1": [watch(known, 8), watch(known, 5, {"canceled": True})], "n2": [slow]}
    with pytest.raises(AssertionError, match="has not reached"):
        catch_up(known, events(7))
    catch_up(known)
    assert known.watches["n2"] == [slow]


def test_a_new_watch_has_to_deliver(known):
    with pytest.raises(AssertionError, match="ended before its first event"):
        catch_up(known, {"canceled": True})
    catch_up(known, events(7))
    with pytest.raises(AssertionError, match="has not reached"):
        catch_up(known)


def test_catching_up_does_not_swallow_a_wrong_message(known):
    known.watches = {"n1": [skipping := watch(known, 5, events(5, 7))]}
    catch_up(known, events(7))
    with pytest.raises(AssertionError, match="skipped a revision"):
        skipping.check()


def test_only_a_compaction_may_end_a_watch_early(known):
    ended = {"canceled": True, "compact_revision": "9"}
    known.may_be_compacted = 9
    assert not watch(known, 5, ended).check()
    known.may_be_compacted = 8
    with pytest.raises(AssertionError, match="nobody had compacted"):
        watch(known, 5, ended).check()


@pytest.fixture
def ask(known):
    with answering() as server:
        client = Revisions("n1", server.url, 30, known)
        client.open()

        def read_at(revision, status, response):
            server.answers = [(status, response)]
            return client.read_at("k", revision)

        yield read_at
        client.close()


def test_revision_of_the_cluster_never_goes_back(ask):
    assert ask(3, 200, progress(7)) == ask(3, 200, progress(7)) == []
    with pytest.raises(AssertionError, match="the revision went back"):
        ask(3, 200, progress(6))


@pytest.mark.parametrize(("count", "more"), [(1, False), (2, True)])
def test_a_range_says_whether_it_has_more_keys(ask, count, more):
    found = {**progress(7), "kvs": [pair(3)], "count": count}
    assert len(ask(3, 200, found | {"more": more})) == 1
    with pytest.raises(AssertionError, match="having more keys"):
        ask(3, 200, found | {"more": not more})


def test_exactly_the_compacted_revisions_are_gone(known, ask):
    known.compacted, known.may_be_compacted = 4, 6
    assert ask(4, 200, progress(7)) == []
    with pytest.raises(DefiniteError):
        ask(5, 400, GONE)
    with pytest.raises(AssertionError, match="a compacted revision was served"):
        ask(3, 200, progress(7))
    with pytest.raises(AssertionError, match="nobody had compacted"):
        ask(6, 400, GONE)


def test_plain_test_keeps_its_workload_and_settings():
    spec = resolve({"system": "etcd", "env": "sim"})
    assert (spec.workload, spec.system_options) == ("register", {})


def test_workload_that_resumes_watches_is_refused_with_compaction():
    with pytest.raises(UsageError, match="a watch cannot be resumed"):
        resolve({"system": "etcd", "env": "sim", "workload": "watch", "faults": ["compact"]})


@pytest.mark.parametrize(
    ("newest", "compacted", "oldest"), [(900, 0, [2]), (9000, 0, []), (9000, 8990, [8990])]
)
def test_a_watch_resumes_at_the_oldest_revision_unless_that_is_far_back(
    known, newest, compacted, oldest
):
    known.newest, known.may_be_compacted = newest, compacted
    client, starts = Revisions("n1", "http://127.0.0.1:1", 30, known), []
    client.stream = lambda method, path, body: starts.append(body["create_request"])
    client.linearizable = lambda *request: None
    client.follow(2, 5, asks_progress=False)
    assert [each["start_revision"] for each in starts] == [newest - 2, newest + 5, *oldest]


@pytest.mark.parametrize(("is_followed", "verdict"), [(True, "valid"), (False, "unknown")])
def test_a_run_from_before_the_catching_up_keeps_its_verdict(is_followed, verdict):
    run = Recorder()
    run.mark(MAIN)
    for _ in range(100):
        run.op("grant", OpType.OK)
    run.mark(FINAL)
    run.op("follow" if is_followed else "grant", OpType.OK)
    arguments = {"behind": 0, "ahead": 1, "asks_progress": False}
    run.ops = [
        replace(op, key="k", value={"returned": None} if op.type is OpType.OK else arguments)
        if op.is_client
        else op
        for op in run.ops
    ]
    run.ops = [replace(op, key=None) if op.f == "follow" else op for op in run.ops]
    checker = Promises(WORKLOADS[0].promise, 10)
    assert checker.check(run.history(), Evidence()).verdict.value == verdict
    stats = Stats(promise=WORKLOADS[0].promise).check(run.history(), Evidence())
    assert ("swap" in stats.summary, "catch_up" in stats.summary) == (True, False)
