"""What changed inside classes and functions since the first release."""

import functools
import sys
from collections.abc import Callable, Iterator, Mapping
from importlib import import_module
from types import ModuleType, SimpleNamespace
from typing import Any, Final

from labrys.moved import _simulated
from labrys.moved._renamed import (
    Adapter,
    argument,
    arguments_of,
    attribute,
    method,
    warn,
    with_subclasses,
)
from labrys.moved.own_names import gained_since


def adapt(path: str, module: ModuleType) -> None:
    """Apply the adapters of a module that was imported by this path."""
    names = vars(module)
    for name, adapter in ADAPTERS.get(path, ()):
        if name in names:  # a stale entry fails in tests/released, not in every import
            names[name] = adapter(names[name])


def _with_compile(subject: Any) -> Any:
    def compile(self: Any) -> None:
        warn("Subject.compile()", "Subject.steps")
        _ = self.steps

    subject.compile = compile
    return subject


def _with_summary(said: Any) -> Any:
    said.summary = None  # not a property: a subclass may assign it
    return said


def _or_from_summaries(reasons: Callable[..., list[str]]) -> Callable[..., list[str]]:
    def said(check: Any) -> Any:
        if getattr(check, "reason", None) is None:
            return SimpleNamespace(verdict=check.verdict, reason=check.summary)
        return check

    @functools.wraps(reasons)
    def adapted(verdict: Any, checkers: Mapping[str, Any], errors: Any) -> list[str]:
        return reasons(verdict, {name: said(check) for name, check in checkers.items()}, errors)

    return adapted


class _Times(Mapping[int, int]):
    """`Timeline.time_us`, which was a dict before it was a method."""

    def __init__(self, function: Callable[..., int | None], timeline: Any = None) -> None:
        self._function = function
        self._timeline = timeline

    def __get__(self, timeline: Any, owner: type | None = None) -> Any:
        return self._function if timeline is None else _Times(self._function, timeline)

    def __call__(self, index: int | None) -> int | None:
        return self._function(self._timeline, index)

    def __getitem__(self, index: int) -> int:
        if (time_us := self(index)) is None:
            raise KeyError(index)
        return time_us

    def __iter__(self) -> Iterator[int]:
        return iter(sorted([*self._timeline.by_index, *self._timeline._others]))

    def __len__(self) -> int:
        return len(self._timeline.by_index) + len(self._timeline._others)


def _with_times(timeline: Any) -> Any:
    timeline.time_us = _Times(timeline.time_us)
    return timeline


def _with_must_know(watch: Any) -> Any:
    """`Watch.answer` took the index that is `Asked.committed` now."""
    asked_type = sys.modules[watch.__module__].Asked

    def change(cls: Any) -> None:
        if (function := vars(cls).get("answer")) is None:
            return
        takes_index = "must_know" in arguments_of(function)

        def answer(
            self: Any, raft: Any, asked: Any = None, answer: Any = None, *, must_know: Any = None
        ) -> None:
            asked = must_know if asked is None else asked
            asked = asked_type(asked) if isinstance(asked, int) else asked
            function(self, raft, asked.committed if takes_index else asked, answer)

        cls.answer = answer

    return with_subclasses(change)(watch)


def _as_queued(fault: Any) -> Any:
    return import_module("labrys.moved._former.control_nemesis_queued")._as_queued(fault)


def _unpacked_without_kind(named: Any) -> Any:
    """A named tuple got more fields, from `kind` on; `a, b, c = it` must still work."""
    named.__iter__ = lambda self: iter(self[: self._fields.index("kind")])
    named.__getnewargs__ = lambda self: self[:]
    named._asdict = lambda self: dict(zip(self._fields, self[:], strict=True))
    named._replace = named.__replace__ = lambda self, **new: type(self)(**self._asdict() | new)
    return named


# The names that the classes which users extend had in the first release.
_OF_MODEL: Final = """action assert_fit asserts_failures blind blurred by_process distinct functions
    initial is_register leaves needs observers observes parts pure shown states step unseen"""
_OF_FAULT: Final = """apply bars_undo capability choices cure_word env environ evidence hold_s holds
    interval_s is_offered kind knows_leaders leader_choices leaders mechanism needs nodes_min
    obstacle options_type plan refusal set_up settle shade start_f stop_f strike_order system
    system_capability tear_down undo undo_for_good undo_order weight without"""
_OF_JSON_CLIENT: Final = "_timeout_s _url ask close open"
_OF_PACKAGED: Final = "_fetched installed more_files packages program program_dir words"
_OF_SYSTEM: Final = """_told_logs address await_healthy bug bugs check_options checkers client
    command end_states endpoint env environ fetch health health_path home install install_all kill
    log_end log_since log_tail monotonic_s needs_odd nodes offers only_nodes option_defaults
    option_names options parse_options pause port process_name python resume run seed session sleep
    start start_all state statuses stop_all upload url"""
_OF_WORKLOAD: Final = """checker client client_by_options client_of consistency description
    final_generator generator has_no_effect initial is_read_only level model name needs options
    reads sessions validate writes"""

ADAPTERS: Final[dict[str, list[tuple[str, Adapter]]]] = {
    "labrys.checkers.linearizability.distinct.outcome": [("Violation", _unpacked_without_kind)],
    "labrys.checkers.linearizability.headline": [("Headline", _unpacked_without_kind)],
    "labrys.checkers.linearizability.object_history": [("Subject", _with_compile)],
    "labrys.checkers.models.model": [("Model", gained_since(_OF_MODEL))],
    "labrys.checkers.run.availability": [("Availability", gained_since("check name"))],
    "labrys.checkers.run.logs": [("LogPatterns", gained_since("check name"))],
    "labrys.control.disks.layer": [("Layer", method("tell", "command"))],
    "labrys.control.nemesis.network.bandwidth": [("Bandwidth", _as_queued)],
    "labrys.control.nemesis.network.delay": [("Delay", _as_queued)],
    "labrys.control.nemesis.package": [("FaultPackage", gained_since(_OF_FAULT))],
    "labrys.control.nemesis.process.storm": [
        ("Storm", method("rage", "run", is_told="wait_for_stop")),
        ("Storm", method("tell", "stop")),
    ],
    "labrys.control.report.data.operations": [("Timeline", _with_times)],
    "labrys.control.report.text": [("Said", _with_summary), ("reasons", _or_from_summaries)],
    "labrys.control.sim.kernel.tcp": [("OwnNetwork", _simulated.own_network)],
    "labrys.control.sim.own.environment": [
        ("OwnEnvironment", attribute("own_machines", "machines")),
        ("OwnEnvironment", _simulated.own_environment),
    ],
    "labrys.control.sim.own.machine": [("OwnMachine", _simulated.own_machine)],
    "labrys.control.sim.own.process": [("OwnProcess", _simulated.own_process)],
    "labrys.control.sim.raftkv.disk": [("Inode", attribute("durable_bytes", "synced_size"))],
    "labrys.control.sim.raftkv.invariants.persisted": [
        ("PersistedState", method("vouch", "acknowledge"))
    ],
    "labrys.control.sim.raftkv.invariants.watch": [("Watch", attribute("promises", "invariants"))],
    "labrys.control.sim.raftkv.machine": [("Machine", method("break_promise", "report_violation"))],
    "labrys.control.sim.raftkv.network": [("Network", _simulated.with_messages)],
    "labrys.control.sim.watch": [("Watch", _with_must_know)],
    # A workload that calls `send` on a client means an operation of the user's class.
    "labrys.control.systems.json_client": [
        ("JsonClient", gained_since(_OF_JSON_CLIENT, read_by="labrys.control.systems."))
    ],
    "labrys.control.systems.packaged": [("PackagedSystem", gained_since(_OF_PACKAGED))],
    "labrys.control.systems.process_system": [("ProcessSystem", gained_since(_OF_SYSTEM))],
    "labrys.node.audit": [
        ("Audit", method("hear", "compare")),
        ("Audit", argument("check", "told", "verdict")),
    ],
    "labrys.node.http": [("Clients", method("stir", "note_active"))],
    "labrys.node.raft.recovery": [
        ("Recovery", method("hear", "receive")),
        ("Recovery", argument("is_new_cluster", "me", "own_id")),
    ],
    "labrys.node.service": [("Service", method("note_office", "note_leadership"))],
    "labrys.node.status": [("StatusLogger", method("tell", "log_changes"))],
    "labrys.node.storage.snapshots": [
        ("Snapshots", attribute("unsound", "corrupt")),
        ("Snapshots", argument("receive", "piece", "chunk")),
    ],
    "labrys.workloads.workload": [("Workload", gained_since(_OF_WORKLOAD))],
}
"""By the path whose import applies them. One that wraps a hot method is listed under the old path,
which labrys never imports."""
