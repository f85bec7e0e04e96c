"""The workload `revisions`: each of its rules convicts a false response, and passes a true one."""

from types import SimpleNamespace

import pytest
from tests.control.systems.answering import answering

from labrys.control.errors import UsageError
from labrys.control.spec.spec import resolve
from labrys.control.systems.builtin._etcd.client import Revisions
from labrys.control.systems.builtin._etcd.gateway import Known, encoded
from labrys.control.systems.builtin._etcd.watch import Watch
from labrys.workloads.client import DefiniteError

GONE = {"error": "etcdserver: mvcc: required revision has been compacted"}


def pair(revision, key="a", value="v"):
    return {"key": encoded(key), "mod_revision": str(revision), "value": encoded(value)}


def events(*revisions, **more):
    return {"events": [{"kv": pair(revision), **more} for revision in revisions]}


def progress(revision):
    return {"header": {"revision": str(revision)}}


def watch(known, start, *messages):
    lines = iter({"result": message} for message in messages)
    stream = SimpleNamespace(next=lambda: next(lines, None), close=lambda: None)
    gateway = SimpleNamespace(known=known, stream=lambda *request: stream)
    return Watch(gateway, start, asks_progress=False)


@pytest.fixture
def known():
    return Known(has_other_users=False)


@pytest.mark.parametrize(
    ("right", "wrong", "message"),
    [
        ([events(5, 6)], [events(4, 5)], "event came before the start"),
        ([events(5), events(6)], [events(5), events(5)], "repeated or split"),
        ([events(5)], [events(6)], "skipped its first revision"),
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
    with pytest.raises(AssertionError, match="before the start"):
        watch(known, 0, created, events(7)).check()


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
