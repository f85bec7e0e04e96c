"""The options by which faults fall at events."""

from typing import Any

import pytest

from labrys.control.errors import UsageError
from labrys.control.experiments.single import without_impossible
from labrys.control.nemesis.disks import layer
from labrys.control.nemesis.faults.pause import Pause
from labrys.control.nemesis.nemesis import assert_possible
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.timing import fault_options


@pytest.mark.parametrize(
    ("env", "event", "said"),
    [
        (
            "sim",
            "file",
            "at: file: not available with --env sim: the simulated raftkv supports only",
        ),
        ("netns", "stall", "at: stall: not available with --env netns: this event needs --env sim"),
        ("netns", "send", "at: send: not available with --env netns: this event needs --env sim"),
        ("netns", "reply", "at: reply: not available with --env netns: this event needs --env sim"),
        ("docker", "unflushed", "at: unflushed: not available with --env docker"),
    ],
)
def test_an_event_that_cannot_be_seen_is_refused_by_name(env: str, event: str, said: str) -> None:
    plan = [{"at_s": 1, "hold_s": 1, "kind": "kill", "options": {"at": [event]}}]
    for fields in ({"faults": {"kill": {"at": [event]}}}, {"fault_plan": plan}):
        with pytest.raises(UsageError, match=said):
            without_impossible(resolve({"env": env, **fields}), print)


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ({"at": ["acks"]}, "'acks'"),
        ({"at": []}, "at: give at least one"),
        ({"matching": "x"}, "matching: has no effect without an event"),
        ({"at": ["log"], "matching": "("}, "matching: not a regular expression"),
        ({"at": ["log"], "within_s": 0}, "within_s: must be above 0"),
        ({"at": ["log"], "after_s": 0.1}, "after_s: only applies to faults that a request"),
        ({"at": ["request"], "after_s": -1}, "after_s: must be from 0"),
    ],
)
def test_bad_options_are_refused(options: dict[str, Any], said: str) -> None:
    with pytest.raises(UsageError, match=said):
        resolve({"env": "sim", "faults": {"kill": options}})


def test_a_pause_cannot_wait_for_a_file_on_real_nodes(monkeypatch) -> None:
    monkeypatch.setattr(layer, "obstacle", lambda env: None)
    monkeypatch.setattr(Pause, "obstacle", lambda env: None)
    with pytest.raises(UsageError, match=r"at: file: .* only a fault that ends the process"):
        assert_possible({"pause": {"at": ["file"]}}, "netns")


@pytest.mark.parametrize("options", [{}, {"at": ["call", "ack"]}])
def test_a_stall_of_one_thread_needs_an_event_that_names_the_thread(options) -> None:
    with pytest.raises(UsageError, match="thread: needs an event"):
        resolve({"env": "sim", "faults": {"pause": {"thread": True, **options}}})


def test_a_plan_with_an_unknown_event_is_refused() -> None:
    fault = {"at_s": 1, "hold_s": 1, "kind": "kill", "plan": {"nodes": ["n1"], "at": "soon"}}
    with pytest.raises(UsageError, match=r"fault 1 \(kill\): plan: at: .*'soon'"):
        resolve({"env": "sim", "fault_plan": [fault]})


@pytest.mark.parametrize("field", ["options", "plan"])
def test_a_listed_power_failure_keeps_the_options_that_set_up_the_disks(field) -> None:
    disks = {"names": "posix", "lie": True, "writeback_ms": 50.0}
    fault = {"at_s": 1, "hold_s": 1, "kind": "power", field: disks}
    assert fault_options(resolve({"env": "sim", "fault_plan": [fault]})) == {"power": disks}
