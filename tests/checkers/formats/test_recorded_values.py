"""What happened is what a completion says, and what nobody looked at is not known."""

import json

import pytest
from tests.checkers.recorded import edn, judge_text

from labrys.checkers.verdict import Verdict

VALID, INVALID, UNKNOWN = Verdict.VALID, Verdict.INVALID, Verdict.UNKNOWN


@pytest.mark.parametrize(
    ("model", "invoked", "done", "read", "right", "wrong"),
    [
        ("register", "write nil", "write 7", "read", "7", "8"),
        ("register", "write 5", "write 7", "read", "7", "8"),
        ("cas-register", "cas nil", "cas [1 7]", "read", "7", "1"),
        ("set", "add nil", "add 7", "read", "[7]", "[8]"),
        ("set-full", "add nil", "add 7", "read", "#{7}", "#{}"),
        ("append", "append nil", "append 7", "read", "(7)", "(8)"),
        ("counter", "add nil", "add 7", "read", "7", "0"),
        ("fifo-queue", "enqueue nil", "enqueue 7", "dequeue", "7", "8"),
    ],
)
def test_the_value_of_an_ok_is_what_happened(
    model: str, invoked: str, done: str, read: str, right: str, wrong: str
) -> None:
    events = [f"0 invoke {invoked}", f"0 ok {done}", f"1 invoke {read}"]
    start = {"initial": 1} if model == "cas-register" else {}
    good, bad = (edn(*events, f"1 ok {read} {value}") for value in (right, wrong))
    assert judge_text(good, model, **start).verdict is VALID
    assert judge_text(bad, model, **start).verdict is INVALID


@pytest.mark.parametrize("answer", ["true", '"OK"', "nil", ":ok"])
def test_an_answer_of_the_database_is_not_what_was_written(answer: str) -> None:
    written = ["0 invoke write 7", f"0 ok write {answer}", "1 invoke read nil"]
    assert judge_text(edn(*written, "1 ok read 7"), "register").verdict is VALID
    assert judge_text(edn(*written, "1 ok read 6"), "register").verdict is INVALID


def test_revisions_in_the_place_of_values_convict_nobody() -> None:
    """Each ok has the revision of its write: what is read are the values that were asked for."""
    events = []
    for value in (40, 50, 60):
        events += [f"0 invoke write {value}", f"0 ok write {value // 10 + 3}"]
    found = judge_text(edn(*events, "1 invoke read nil", "1 ok read 60"), "register")
    assert found.verdict is UNKNOWN
    assert "op 1: write ended ok with 7, which is not the value" in found.summary


def test_values_with_versions_have_a_model_of_their_own() -> None:
    events = [
        "0 invoke write [nil 3]", "0 ok write [1 3]", "1 invoke read [nil nil]", "1 ok read [1 3]",
        "0 invoke cas [nil [3 4]]", "0 ok cas [2 [3 4]]", "1 invoke read [nil nil]",
    ]  # fmt: skip
    fresh, stale = edn(*events, "1 ok read [2 4]"), edn(*events, "1 ok read [1 3]")
    older = edn(*events, "1 ok read [1 4]")
    for text in (fresh, stale, older):
        refused = judge_text(text, "cas-register", keyed=False)
        assert refused.verdict is Verdict.ERROR
        assert "use the model versioned-register" in refused.summary
    assert judge_text(fresh, "versioned-register", keyed=False).verdict is VALID
    assert judge_text(stale, "versioned-register", keyed=False).verdict is INVALID
    assert judge_text(older, "versioned-register", keyed=False).verdict is INVALID


@pytest.mark.parametrize("done", ["0 ok write [1 4]", "0 ok write 4", "0 ok write nil"])
def test_a_value_that_comes_back_with_its_version_convicts_nobody(done: str) -> None:
    text = edn("0 invoke write 4", done, "1 invoke read nil", "1 ok read [1 4]")
    refused = judge_text(text, "register")
    assert refused.verdict is Verdict.ERROR
    assert "use the model versioned-register" in refused.summary
    pairs = edn("0 invoke write [1 4]", "0 ok write [1 4]", "1 invoke read nil", "1 ok read [1 4]")
    assert judge_text(pairs, "register").verdict is VALID


@pytest.mark.parametrize("model", ["set", "set-full"])
def test_a_set_that_was_read_before_the_adds_only_is_unknown(model: str) -> None:
    adds = [f"0 {kind} add {value}" for value in range(8) for kind in ("invoke", "ok")]
    found = judge_text(edn("1 invoke read nil", "1 ok read []", *adds), model)
    assert found.verdict is UNKNOWN
    read = edn(*adds, "1 invoke read nil", "1 ok read [7 6 5 4 3 2 1 0]")
    assert judge_text(read, model).verdict is VALID


@pytest.mark.parametrize(
    ("model", "change", "start"),
    [("counter", "add 2", 0), ("append", "append 2", "[]"), ("counter-bounds", "add 2", 0)],
)
def test_what_adds_up_is_unknown_until_it_was_read(model: str, change: str, start: str) -> None:
    read = ["1 invoke read nil", f"1 ok read {start}"]
    found = judge_text(edn(*read, f"0 invoke {change}", f"0 ok {change}"), model)
    assert found.verdict is UNKNOWN
    assert "nothing was read after the first change" in found.summary


@pytest.mark.parametrize(
    ("model", "put", "take", "wrong"),
    [("set-full", "add", "read", []), ("stack", "push", "pop", None), ("kv", "put", "get", None)],
)
def test_indices_may_be_times(model: str, put: str, take: str, wrong: object) -> None:
    """Nanoseconds since 1970 are later than what stood for never, so nothing ever returned."""
    events = [("invoke", put, 1), ("ok", put, 1), ("invoke", take, None), ("ok", take, wrong)]
    for first in (0, 1_766_500_000 * 10**9, 10**30):
        text = "".join(
            json.dumps({"type": kind, "process": 0, "f": f, "value": value, "index": first + n})
            + "\n"
            for n, (kind, f, value) in enumerate(events)
        )
        assert judge_text(text, model).verdict is Verdict.INVALID
