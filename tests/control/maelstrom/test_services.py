"""The services are as weak as their names allow, and no weaker."""

from random import Random

import msgspec
import pytest

from labrys.checkers.catalogue import checker_for
from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.control.maelstrom.services import STATES_KEPT, services

STORES = ("lin-kv", "seq-kv", "lww-kv")


def service(name, seed=1):
    found = services(lambda _: Random(seed))[name]

    def ask(sender, kind, **fields):
        fields = {name.rstrip("_"): value for name, value in fields.items()}
        answer = found.answer(sender, {"type": kind, **fields})
        return msgspec.json.decode(msgspec.json.encode(answer))

    return ask


def appends_and_reads(name, seed):
    """Return what three senders see who keep lists in a store, and grow them by cas."""
    ask, rng, ops = service(name, seed), Random(seed), []

    def record(process, asked, done):
        for kind, value in ((OpType.INVOKE, asked), (OpType.OK, done)):
            ops.append(Op(kind, process, "txn", index=len(ops), time=len(ops), value=[value]))

    for key in "xy":
        ask("n0", "write", key=key, value=[])
    for element in range(150):
        process, key = rng.randrange(3), rng.choice("xy")
        seen = ask(f"n{process}", "read", key=key).get("value", [])
        record(process, ["r", key, None], ["r", key, seen])
        if rng.random() < 0.5:
            answer = ask(f"n{process}", "cas", key=key, from_=seen, to=[*seen, element])
            if answer["type"] == "cas_ok":
                record(process, *[["append", key, element]] * 2)
    return History(ops)


@pytest.mark.parametrize(
    ("name", "level", "verdict"),
    [
        ("lin-kv", "strict-serializable", "valid"),
        ("seq-kv", "strict-serializable", "invalid"),
        ("seq-kv", "strong-session-serializable", "valid"),  # for single steps: sequential
        ("lww-kv", "strong-session-serializable", "invalid"),
    ],
)
def test_consistency(name, level, verdict):
    checker = checker_for("list-append", level=level)
    for seed in range(5):
        assert checker.check(appends_and_reads(name, seed), Evidence()).verdict == verdict


def test_seq_kv_answers_from_whole_states_that_never_go_back():
    ask, rng, states, least = service("seq-kv"), Random(2), [{}], {}
    for number in range(2000):
        sender, key = f"n{rng.randrange(4)}", rng.randrange(3)
        if sender == "n0" or rng.random() < 0.05:
            ask(sender, "write", key=key, value=number)
            states.append({**states[-1], key: number})
            least[sender] = len(states) - 1
        else:
            value = ask(sender, "read", key=key).get("value")
            first = max(least.get(sender, 0), len(states) - STATES_KEPT)
            fitting = [at for at in range(first, len(states)) if states[at].get(key) == value]
            assert fitting
            least[sender] = fitting[0]


@pytest.mark.parametrize("name", ["seq-kv", "lww-kv"])
def test_the_last_write_is_missed_at_first_and_seen_by_all_in_the_end(name):
    firsts = set()
    for seed in range(20):
        ask = service(name, seed)
        for value in range(3):
            ask("n0", "write", key="k", value=value)
        seen = [ask("n1", "read", key="k").get("value") for _ in range(60)]
        firsts.add(seen[0])
        assert seen[-20:] == [2] * 20
    assert len(firsts) > 1


def test_a_write_brings_a_sender_of_seq_kv_up_to_date():
    for seed in range(20):
        ask = service("seq-kv", seed)
        for value in range(10):
            ask("n0", "write", key="k", value=value)
        ask("n1", "write", key="other", value=1)
        assert ask("n1", "read", key="k")["value"] == 9


def test_keys_and_values_are_any_json():
    ask = service("lin-kv")
    assert ask("n0", "cas", key=[1], from_=0, to=1)["code"] == 20
    created = ask("n0", "cas", key={"a": 1, "b": 2}, from_=0, to=1, create_if_not_exists=True)
    assert created == {"type": "cas_ok"}
    assert ask("n0", "cas", key={"b": 2, "a": 1}, from_=True, to=2)["code"] == 22
    ask("n0", "write", key=1, value=None)
    assert ask("n0", "read", key=1) == {"type": "read_ok", "value": None}
    assert ask("n0", "read", key="1")["code"] == 20


def test_lww_kv_creates_no_key_by_cas():
    assert (
        service("lww-kv")("n0", "cas", key=1, from_=0, to=1, create_if_not_exists=True)["code"]
        == 20
    )


@pytest.mark.parametrize("name", STORES)
def test_a_wrong_request_gets_an_error(name):
    assert service(name)("n0", "delete", key=1)["code"] == 10
    assert service(name)("n0", ["read"])["code"] == 10


def test_a_missing_field_is_null():
    ask = service("lin-kv")
    assert ask("n0", "cas", to=2, create_if_not_exists=True) == {"type": "cas_ok"}
    assert ask("n0", "cas", to=3)["code"] == 22
    assert ask("n0", "read", key=None)["value"] == 2
    assert ask("n0", "write") == ask("n0", "write", key=1) == {"type": "write_ok"}
    assert ask("n0", "cas", key=1, to=3) == {"type": "cas_ok"}


def test_timestamps_count_from_zero():
    ask = service("lin-tso")
    assert [ask(node, "ts")["ts"] for node in ("n0", "n1", "n0")] == [0, 1, 2]
    assert ask("n0", "read")["code"] == 10


@pytest.mark.parametrize(
    ("name", "value", "expected", "text"),
    [
        ("lin-kv", 3, 4, "current value 3 is not 4"),
        ("lin-kv", [1, [None, True]], None, "current value [1 [nil true]] is not nil"),
        ("seq-kv", 'a,"null":', "b", 'current value "a,\\"null\\":" is not "b"'),
        (
            "lin-kv",
            {"a": [1, "x"], "b": None},
            {},
            'current value {"a" [1 "x"], "b" nil} is not {}',
        ),
        ("lww-kv", "a", "b", 'current value "a" is not b'),
    ],
)
def test_errors_have_the_texts_of_maelstrom(name, value, expected, text):
    ask = service(name)
    for kind in ("read", "cas"):
        assert ask("n0", kind, key=1)["text"] == "key does not exist"
    for _ in range(20):  # until both replicas of lww-kv have it
        ask("n0", "write", key=1, value=value)
    assert ask("n0", "cas", key=1, from_=expected, to=0)["text"] == text
