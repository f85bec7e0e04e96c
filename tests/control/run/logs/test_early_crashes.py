"""An early look at the logs never gives a user's checker a part of the history."""

from types import SimpleNamespace

import pytest
from tests.any_size import as_long
from tests.checkers.played_run import Played

from labrys.checkers.history import History
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.long import events, long_history
from labrys.control.run.deployment.early_crashes import EarlyCrashes
from labrys.control.store.run_directory import RunDirectory


@pytest.mark.parametrize(("long_bytes", "expected"), [(10**9, [30]), (0, [])])
def test_a_subclass_sees_all_operations_or_is_not_asked(
    tmp_path, monkeypatch, long_bytes, expected
):
    seen, run = [], Played()

    class Own(LogPatterns):
        def check(self, history, evidence):
            seen.append(len(history))
            return super().check(history, evidence)

    for value in range(30):
        run.op("write", value=value)
    monkeypatch.setattr(events, "_BEGINNING_EVENTS", 4)
    monkeypatch.setattr(long_history, "LONG_BYTES", long_bytes)
    deployment = SimpleNamespace(
        scenario=SimpleNamespace(
            spec=SimpleNamespace(no_invariants=False),
            system=SimpleNamespace(checkers=lambda: [Own()]),
        ),
        stage=SimpleNamespace(
            env=SimpleNamespace(nodes=("n1",)), started_at=None, logs_so_far=lambda: {"n1": ["up"]}
        ),
        supervisor=SimpleNamespace(restarts=1),
        nemesis=SimpleNamespace(disturbs=lambda nodes: False),
    )
    history = as_long(History(run.ops), tmp_path)
    assert EarlyCrashes(deployment, RunDirectory(tmp_path), lambda: history).look() is None
    assert seen == expected
