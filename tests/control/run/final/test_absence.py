"""Whether an object exists is decided by the service's answers, however the client asserts."""

import ast
from functools import partial

import pytest

from labrys.checkers.history import RETURNED, Operation
from labrys.checkers.op import Op, OpType
from labrys.checkers.promises.promise import Promise
from labrys.control.run.final import absence
from labrys.control.run.final.absence import Presence, presence_of
from labrys.control.systems.clients.answers import answers_during
from labrys.control.systems.clients.assertions import keeping_values
from labrys.workloads.client import DefiniteError, UnavailableError
from labrys.workloads.generator import template

SOURCE = """\
import sqlite3, time
from labrys.workloads.client import DefiniteError

db = sqlite3.connect(":memory:")
db.execute("CREATE TABLE orders (name, sent)")
db.execute("INSERT INTO orders VALUES ('half', 0)")
SQL = "SELECT max(sent), ?1, random() FROM orders WHERE name = ?1"
SENT = dict.fromkeys(["half", "absent", "refused"], 1)

def sent(key):
    return db.execute(SQL, [key]).fetchone()[0]

def by_helper(key):
    assert sent(key)

def inline(key):
    assert db.execute(SQL, [key]).fetchone()[0]

def by_variable(key):
    row = db.execute(SQL, [key]).fetchone()
    assert row[0], f"{key} at {time.time()}"

def by_loop(key):
    for value, *_ in db.execute(SQL, [key]):
        assert value

def against_memory(key):
    expected = SENT.get(key)
    assert sent(key) == expected

def only_if_known(key):
    expected = SENT[key]
    assert sent(key) == expected

def by_refusal(key):
    expected = SENT[key]
    if sent(key) is None:
        raise DefiniteError("not-found")
    assert sent(key) == expected
"""


@pytest.fixture
def presence(tmp_path, monkeypatch):
    (path := tmp_path / "client.py").write_text(SOURCE)
    names = {"__name__": "client"}
    exec(compile(keeping_values(ast.parse(SOURCE)), str(path), "exec"), names)
    monkeypatch.setattr(absence.generator, "on_threads", lambda threads, ops: ops)

    def perform(ops):
        answers = (answers_during(partial(names[op.f], op.key)) for op in ops)
        ends = (Op(OpType.OK, 0, "read", value={RETURNED: each}) for each in answers)
        return [*map(Operation, ops, ends)]

    def of(method, refused=()):
        reads = {key: [template(method, {}, key=key)] for key in ("half", "absent")}
        found = presence_of(reads, Promise({}, None, DefiniteError), perform, refused)
        return found["half"], found["absent"]

    yield of
    names["db"].close()


@pytest.mark.parametrize(
    "method", ["by_helper", "inline", "by_variable", "by_loop", "against_memory"]
)
def test_the_form_of_the_assertion_does_not_matter(presence, method):
    assert presence(method) == (Presence.EXISTS, Presence.ABSENT)


def test_a_client_that_asks_only_about_its_own_keys_needs_a_refused_creation(presence):
    assert presence("only_if_known") == (Presence.UNKNOWN, Presence.UNKNOWN)
    assert presence("only_if_known", ["refused"]) == (Presence.EXISTS, Presence.ABSENT)


def test_a_refusal_can_say_that_an_object_is_absent(presence):
    assert presence("by_refusal") == (Presence.UNKNOWN, Presence.ABSENT)


def test_an_outage_is_not_an_answer():
    def fail():
        raise UnavailableError("no-connection")

    with pytest.raises(UnavailableError):
        answers_during(fail)
