"""The histories with known verdicts."""

from typing import Any

import pytest
from tests.checkers.corpus import OWN, entries, path_of
from tests.checkers.transaction_histories import only
from tests.checkers.transaction_oracle import holds

from labrys.checkers.catalogue import checker_for
from labrys.checkers.checker import Evidence
from labrys.checkers.formats.read import detect, read_any

_ALL = entries()
_MODELS = {
    "register": "register",
    "cas-register": "cas-register",
    "kv": "kv",
    "kv-string (get/put/append, per key)": "kv",
    "mutex": "mutex",
    "queue": "fifo-queue",
    "uqueue": "unordered-queue",
    "set": "set",
    "multi-register": "multi-register",
}
"""The models of the corpus that are supported, by the name that it gives them."""

_VACUOUS = {
    "knossos/cas-register/good/mongodb-v0-ack-rollback-.edn",
    "knossos/cas-register/good/mongodb-v0-ack-rollback-10.edn",
}
"""Labelled good, but nothing ever succeeded in them: that is no evidence, so `unknown`."""


def _case(path: str, other: Any, *marks: Any) -> Any:
    needs = [] if path in OWN else [pytest.mark.integration(needs="corpus")]
    return pytest.param(path, other, marks=[*needs, *marks])


def _entries() -> list[Any]:
    return [
        _case(path, entry)
        for path, entry in sorted(_ALL.items())
        if entry["model"] in _MODELS and entry.get("linearizable") is not None
    ]


def test_each_of_our_own_histories_has_a_verdict_and_a_test() -> None:
    tested = {case.values[0] for case in (*_entries(), *_transactional())}
    files = {f"synthetic/{file.name}" for file in path_of(min(OWN)).parent.glob("*.jsonl")}
    assert files == OWN.keys() <= tested
    assert len(files) == 87


@pytest.mark.smoke  # so that `make test` reports a missing corpus
@pytest.mark.integration(needs="corpus")
def test_the_corpus_is_there_and_not_empty() -> None:
    assert len(_ALL.keys() - OWN.keys()) >= 90


@pytest.mark.parametrize(
    ("path", "entry"), _entries(), ids=lambda value: value if isinstance(value, str) else ""
)
def test_history_of_the_corpus_gets_its_verdict(path: str, entry: dict[str, Any]) -> None:
    assert detect(path_of(path)) == entry["format"]
    history = read_any(path_of(path), keyed=entry["model"] == "kv")
    initial = 0 if entry["model"] == "kv" else entry["init"]
    is_register = "register" in entry["model"]
    checker = checker_for(
        _MODELS[entry["model"]],
        initial=initial,
        nil_read=entry.get("nil_read", "absent") if is_register else None,
    )

    result = checker.check(history, Evidence())

    expected = "valid" if entry["linearizable"] else "invalid"
    assert result.verdict.value == ("unknown" if path in _VACUOUS else expected)


_TRANSACTIONS = ("list-append", "rw-register")
_BLIND = "synthetic/rw-register-read-committed-"
"""Histories of a store without isolation, of which Elle misses anomalies between blind writes."""


_LONG = {
    (f"{_BLIND}s1.jsonl", level)
    for level in (
        "serializable", "strict-serializable", "strong-session-serializable", "repeatable-read"
    )
}  # fmt: skip
"""Each takes seconds, as the same history does under snapshot isolation."""


def _transactional() -> list[Any]:
    return [
        _case(path, level, *[pytest.mark.nightly] * ((path, level) in _LONG))
        for path, entry in sorted(_ALL.items())
        if entry["model"] in _TRANSACTIONS
        for level in entry["elle"]
    ]


@pytest.mark.parametrize(("path", "level"), _transactional())
def test_transactions_of_the_corpus_get_their_verdict(path: str, level: str) -> None:
    entry = _ALL[path]
    history = read_any(path_of(path))

    result = checker_for(entry["model"], level=level).check(history, Evidence())

    expected = "valid" if entry["elle"][level]["valid"] else "invalid"
    if path.startswith(_BLIND) and result.verdict.value != expected:
        expected = "invalid"
        assert not holds(level, only(history, result.findings[0].data["core"]))
    assert result.verdict.value == expected, result.summary
    if level == "strict-serializable" and entry.get("linearizable") is not None:
        assert (expected == "valid") is entry["linearizable"]
