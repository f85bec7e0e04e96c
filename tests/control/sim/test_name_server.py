"""The answers of the name server of simulated containers. Real resolvers ask it in
`tests/containers`."""

import pytest

from labrys.control.sim.containers.name_server import answer

HEAD = bytes.fromhex("1234 0100 0001 0000 0000 0000")
DB = b"\2Db\0"


def ask(name, kind):
    query = HEAD + name + bytes([0, kind, 0, 1])
    found = answer(
        query + b"options", lambda name: ["10.0.0.7"] * (name == "db"), {"10.0.0.7": "db.net"}.get
    )
    assert found[:2] + found[12 : len(query)] == query[:2] + query[12:]
    return found[3] & 15, found[7], found[len(query) + 12 :]


def test_a_name_has_its_address_in_any_case_and_no_other_records():
    assert ask(DB, 1) == (0, 1, bytes([10, 0, 0, 7]))
    assert ask(DB, 28) == (0, 0, b"")
    assert ask(b"\5other\0", 1) == (3, 0, b"")


def test_an_address_has_its_name():
    assert ask(b"\0017\0010\0010\00210\7in-addr\4arpa\0", 12) == (0, 1, b"\2db\3net\0")
    assert ask(b"\0018\0010\0010\00210\7in-addr\4arpa\0", 12) == (3, 0, b"")


@pytest.mark.parametrize("query", [b"", HEAD, HEAD + b"\77db", HEAD + DB + b"\0"])
def test_a_query_that_is_cut_off_gets_no_answer(query):
    assert answer(query, lambda name: ["10.0.0.7"], lambda address: None) is None
