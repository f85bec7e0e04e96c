"""Judges each run of a test twice, once as a long history, and requires the same results."""

import tempfile
from functools import partial
from pathlib import Path

import msgspec
import pytest

from labrys.checkers.history import History, encode_op
from labrys.checkers.long import events, long_history
from labrys.checkers.responses.calls_file import CALLS, line_of
from labrys.control.judging import judge
from labrys.control.judging.rules.facts import Facts
from labrys.control.judging.rules.overview import Survey


def as_long(history: History, folder: Path) -> long_history.LongHistory:
    path = folder / "history.jsonl"
    path.write_bytes(b"".join(encode_op(op) + b"\n" for op in history.ops))
    if calls := [line_of(op) for op in history.ops if op._calls is not None]:
        (folder / CALLS).write_bytes(b"".join(calls))
    return long_history.LongHistory(path)


def _comparable(results):
    data = msgspec.json.decode(msgspec.json.encode(results))
    return [*data], data


def judge_twice(monkeypatch: pytest.MonkeyPatch, differences: list) -> None:
    """Collect the differences, because a run would turn a failed assertion into an error."""
    whole = judge._judge_whole

    def twice(scenario, main, history, evidence, **how):
        results = whole(scenario, main, history, evidence, **how)
        if isinstance(history, History) and main is not None and history.operations:
            with tempfile.TemporaryDirectory() as folder, pytest.MonkeyPatch.context() as patch:
                patch.setattr(events, "_BEGINNING_EVENTS", 40)
                long = whole(scenario, main, as_long(history, Path(folder)), evidence, **how)
            if _comparable(long) != _comparable(results):
                differences.append((_comparable(results), _comparable(long)))
        return results

    monkeypatch.setattr(judge, "_judge_whole", twice)


def facts_of(spec, history: History, evidence, **more) -> Facts:
    """Return the facts of a run, for a test of a single rule."""
    survey = Survey(history.phases)
    survey.see_all(history)
    again = partial(judge._judge_part, history, evidence)
    return Facts(spec, events.events_of(history), survey.overview, evidence, again, history, **more)
