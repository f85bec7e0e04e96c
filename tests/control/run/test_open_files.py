"""Many clients get the open files that they need, or are refused before the run."""

import resource

import pytest

from labrys.control.base.host.open_files import make_room_for
from labrys.control.errors import MachineError
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve


def limited(monkeypatch, soft, hard):
    limits = [soft, hard]
    monkeypatch.setattr(resource, "getrlimit", lambda kind: tuple(limits))
    monkeypatch.setattr(resource, "setrlimit", lambda kind, new: limits.__setitem__(slice(2), new))
    return limits


@pytest.mark.parametrize(
    ("clients", "hard", "soft"),
    [(10, 4_096, 1_024), (1_100, 524_288, 3_812), (1_100, 2_000, 2_000), (900, 1_024, 1_024)],
)
def test_the_limit_is_raised_only_as_far_as_needed(monkeypatch, clients, hard, soft):
    limits = limited(monkeypatch, 1_024, hard)
    make_room_for(clients)
    assert limits == [soft, hard]


def test_too_many_clients_leave_no_run(tmp_path, monkeypatch):
    limited(monkeypatch, 1_024, 1_024)
    spec = resolve({"env": "netns", "concurrency": 1_100})
    with pytest.raises(MachineError, match="ulimit -Hn"):
        run_test(spec, tmp_path, RunOptions(say=print))
    assert not [*tmp_path.iterdir()]
