"""`--fault-plan` and `--operations`: faults and operations at fixed times, from a file or run."""

from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec

from labrys.checkers.history import HEAL, MAIN, PHASE, Operation, Phases
from labrys.checkers.op import Op
from labrys.checkers.promises.promise import is_result
from labrys.control.base.given_file import given_file
from labrys.control.base.secrets.masking import MARK
from labrys.control.errors import UsageError
from labrys.control.nemesis.events.events import FILE
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.nemesis.registry import PACKAGES
from labrys.control.nemesis.timing.fault_plan import faults_of
from labrys.control.nemesis.timing.moves import moves
from labrys.control.nemesis.timing.moves.marks import number_of
from labrys.control.nemesis.timing.moves.moves import Move
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.stored import spec_of, unchecked_spec_of
from labrys.control.spec.project.secret_options import assert_has_secrets, with_secrets
from labrys.control.spec.project.trust import assert_may_start
from labrys.control.spec.spec import Spec
from labrys.control.spec.yaml_file import YamlFile, yaml_value
from labrys.control.store.run_directory import RunDirectory, find_run
from labrys.control.store.run_state import SPEC
from labrys.workloads import option_error
from labrys.workloads.generator import MARKS
from labrys.workloads.generator.operation_plan import operations_of
from labrys.workloads.planned_operation import PlannedOperation
from labrys.workloads.promises.workload import PromiseWorkload

Entry = type[PlannedFault] | type[PlannedOperation]

_FAULTS: Final = "--fault-plan"
_OPERATIONS: Final = "--operations"
_MOMENT_S: Final = 0.001
_MARGIN_S: Final = 0.05
_EXAMPLES: Final[dict[Entry, str]] = {
    PlannedFault: "a plan is a list such as [{at_s: 5, hold_s: 3, kind: kill}]",
    PlannedOperation: "operations are a list such as [{at_s: 5, worker: 0, f: read, key: k0}]",
}


def read_plan(given: str, runs_dir: Path) -> list[dict[str, Any]]:
    """Return the list of faults for the value `given` of the flag.

    It is a list in YAML, the path of a file with such a list, or a run: its path, its number or
    `latest`. Raises UsageError for an invalid one.
    """
    listed = _listed(given, _FAULTS, PlannedFault)
    if listed is not None:
        return listed
    run = _run(given, _FAULTS, runs_dir)
    faults = faults_in(run)
    if not faults:
        raise UsageError(f"{_FAULTS} {given}: the history of {run.path} has no faults")
    plan: list[dict[str, Any]] = msgspec.to_builtins(faults)
    return plan


def read_operations(given: str, runs_dir: Path) -> list[dict[str, Any]]:
    """Return the list of operations for the value `given` of the flag, like `read_plan`."""
    listed = _listed(given, _OPERATIONS, PlannedOperation)
    if listed is not None:
        return listed
    run = _run(given, _OPERATIONS, runs_dir)
    if not run.has_spec:
        raise UsageError(f"{_OPERATIONS} {given}: {run.path} has no test.yaml, only a history")
    operations: list[dict[str, Any]] = msgspec.to_builtins(operations_in(run))
    return operations


def faults_in(run: RunDirectory) -> list[PlannedFault]:
    """Return the planned faults of a run. Raises UsageError like `read_history`."""
    starts = {package.start_f: kind for kind, package in PACKAGES.items()}
    stops = {package.stop_f: kind for kind, package in PACKAGES.items()}
    for kind in unchecked_spec_of(run).fault_kinds if run.has_spec else ():
        # It may be one of the system's file, which need not be executed for this.
        starts.setdefault(f"start-{kind}", kind)
        stops.setdefault(f"stop-{kind}", kind)
    plan = faults_of(_outline(run), starts, stops)
    assert_may_start({"fault_plan": plan}, run.path)  # an upgrade names what to install
    return plan


def operations_in(run: RunDirectory) -> list[PlannedOperation]:
    """Return the operations of a run's clients in its main phase, with their times."""
    history = run.read_history()
    return planned(run, history.ops, history.operations)


def planned(
    run: RunDirectory, ops: Sequence[Op], operations: Sequence[Operation]
) -> list[PlannedOperation]:
    """Return the same for some `operations`. `ops` has their invocations and the nemesis events."""
    spec = unchecked_spec_of(run)
    if spec.concurrency < 1:
        raise UsageError(f"{run.path / SPEC}: concurrency must be at least 1")
    # On a busy machine the phase begins a moment after its mark, to which the times are relative:
    # then its last operations are later than the time limit allows.
    end_s = _extended_limit_s(ops, spec) - _MOMENT_S
    planned = [
        msgspec.structs.replace(each, at_s=end_s) if each.at_s > end_s else each
        for each in operations_of(ops, spec.concurrency)
    ]
    # Only a marked client has such results. The files of other runs need not be executed for this.
    has_results = any(is_result(operation.value) for operation in operations)
    if has_results and isinstance(workload := Scenario(spec_of(run)).workload, PromiseWorkload):
        phases = Phases(ops)
        planned = workload.as_list(planned, (it for it in operations if phases.of(it.call) == MAIN))
    if MARK in repr(planned):  # a label must not be sent in place of its value
        assert_has_secrets(with_secrets(msgspec.structs.replace(spec, operations=planned)))
    return planned


def _outline(run: RunDirectory) -> Sequence[Op]:
    return run.from_events(lambda events: events.outline())


class PlayedMove(NamedTuple):
    """A move of a run."""

    at_s: float
    """When it began, in seconds since the main phase began."""
    move: Move
    """With the place and the kind of the crash that ended it."""
    has_ended_early: bool

    @property
    def effective(self) -> Move:
        """The move without an early end that did not come."""
        if self.has_ended_early:
            return self.move
        whole = self.move.without_file_crash()
        return msgspec.structs.replace(whole, until_sent=None, until_heard=None, linger=0)


def moves_in(run: RunDirectory) -> list[PlayedMove]:
    """Return the moves that a run has played. As a list they give the same run again."""
    ops = _outline(run)
    plans: dict[int, dict[str, Any]] = {}
    ends: dict[int, dict[str, Any]] = {}
    """By the number of a move that ended early: what was decided then."""
    for event in read_ledger(run.ledger):
        plan = plans.setdefault(event.id, event.plan)
        if "role" in event.at:
            is_at_file = event.at["event"] == FILE
            ends[plan["move"]] = {
                "until_file": event.at["place"] if is_at_file else moves.UNFLUSHED,
                "file_of": event.at["role"],
                "crash": plan.get("unsynced", moves.KILL),
            }
        elif event.at.get("event") == moves.STEP:  # the next move has begun there
            ends[plan["move"] - 1] = {}
    main_ns, played = Phases(ops).began_ns.get(MAIN, 0), []
    for op in ops:
        if (number := number_of(op)) is not None:
            fields = {name: value for name, value in op.value.items() if name != "move"}
            move = msgspec.convert(fields | ends.get(number, {}), Move)
            played.append(PlayedMove((op.time - main_ns) / 1e9, move, number in ends))
    return played


def time_limit_of(run: RunDirectory) -> float:
    """Return the time limit for repeating a run, in seconds.

    That is its own, or a moment after its end if the run ended early: then there is nothing to
    repeat in the rest of the time.
    """
    ops = _outline(run)
    marks = {op.value: op.time for op in ops if op.f == PHASE}
    limit_s = _extended_limit_s(ops, spec_of(run))
    if MAIN not in marks or HEAL not in marks:
        return limit_s
    return min(limit_s, round((marks[HEAL] - marks[MAIN]) / 1e9 + _MARGIN_S, 3))


def _extended_limit_s(ops: Iterable[Op], spec: Spec) -> float:
    """Return the time limit of a run, or a later time if its faults went on past that limit."""
    main_ns: int | None = None
    steps, last_s, is_extended = 0, 0.0, False
    for op in ops:
        if op.f == PHASE and op.value == HEAL:
            break
        if op.f == PHASE and op.value == MAIN:
            main_ns = op.time
        elif main_ns is not None and op.f not in MARKS:
            last_s = (op.time - main_ns) / 1e9
            if not op.is_client:
                steps += 1  # Each invocation of the nemesis is followed by its completion.
                is_extended |= steps % 2 == 1 and last_s >= spec.time_limit
    return round(last_s + _MARGIN_S, 3) if is_extended and spec.moves is None else spec.time_limit


def _listed(given: str, flag: str, entry: Entry) -> list[dict[str, Any]] | None:
    """Return the list in the text or in the file of that name; None if it is neither."""
    if given.lstrip().startswith("["):
        return _checked(yaml_value(given, flag), flag, entry)
    if given_file(given) is None:
        return None
    return _checked(YamlFile(Path(given), "plan").content, f"{flag} {given}", entry)


def _run(given: str, flag: str, runs_dir: Path) -> RunDirectory:
    try:
        return find_run(given, runs_dir)
    except UsageError as error:
        raise UsageError(f"{flag} {given}: neither a file nor a run: {error}") from error


def _checked(plan: Any, where: str, entry: Entry) -> list[dict[str, Any]]:
    if not isinstance(plan, list) or (not plan and entry is PlannedFault):
        raise UsageError(f"{where}: {_EXAMPLES[entry]}, not {plan!r:.200}")
    word = "fault" if entry is PlannedFault else "operation"
    for number, one in enumerate(plan, start=1):
        try:
            msgspec.convert(one, entry)
        except msgspec.ValidationError as error:
            problem = option_error.describe(error, entry)
            raise UsageError(f"{where}: {word} {number}: {problem}") from error
    return plan
