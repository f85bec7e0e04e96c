"""`labrys check`: check stored runs and history files again, offline."""

import gc
import os
import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click
import msgspec

from labrys.checkers.checker import Limits
from labrys.checkers.formats.packed import stored_path
from labrys.checkers.history import HistoryError
from labrys.checkers.long.register import Unfit
from labrys.checkers.support.ranking import in_ranked_order
from labrys.checkers.text import counted, json_text
from labrys.checkers.verdict import EXIT_CODES, Cause, CheckResult, Verdict, combine
from labrys.control.base.given_file import given_file
from labrys.control.errors import EXIT_INTERRUPTED, UsageError
from labrys.control.judging import judge
from labrys.control.judging.deadline import deadline
from labrys.control.judging.long import memory
from labrys.control.judging.offline import inputs
from labrys.control.judging.offline.check_file import Checked, Reading, check_file, check_in_pieces
from labrys.control.judging.offline.flags import flags_for_files
from labrys.control.report.terminal import text
from labrys.control.report.terminal.failed_set_up import worth_showing
from labrys.control.store.results import Results

if TYPE_CHECKING:
    from labrys.control.spec.spec import Spec
    from labrys.control.store.run_directory import RunDirectory

_TIMES_OWN_CHECK: Final = 4
_LISTED_MAX: Final = 10
_READING_CHARS_MAX: Final = 100
_ERROR_CHARS_MAX: Final = 1_000
"""An error may quote a file, which can have lines of any length; longer messages are cut."""
_OF_OUTCOMES: Final = frozenset({"availability", "coverage", "evidence", "liveness", "stats"})
"""The checkers that read only times and outcomes, which masking does not change."""

# Modules for runs are imported only when needed, which halves the time for a single file.


class _CheckedRun(Checked, frozen=True):
    """The result for a run, which has too many checkers to print them all."""


def check_paths(
    paths: Sequence[str],
    runs_dir: Path,
    reading: Reading,
    *,
    as_json: bool,
    follow: bool = False,
    join: bool = False,
) -> int:
    """Check every path, print one block (or JSON line) each and return the exit code.

    A path that cannot be read is reported, and the others are still checked; then the code is that
    of a usage error, unless something is invalid. With `follow`, the only path is a file that is
    still being written. With `join`, the paths are the files of one history.
    """
    if follow and join:
        raise UsageError(
            "--follow, --join: use only one of them; join the files once they are complete"
        )
    if follow and (len(paths) > 1 or not Path(paths[0]).is_file()):
        raise UsageError("--follow: needs one history file; it cannot follow a run or a pipe")
    verdicts: list[Verdict] = []
    refused = is_interrupted = False
    for path in paths[:1] if join else paths:
        if verdicts or refused:
            gc.collect(0)  # what the one before has left
        try:
            if follow:
                checked, is_interrupted = _follow(path, runs_dir, reading)
            elif join:
                checked = inputs.check_files(paths, reading)
            else:
                checked = _check_path(path, runs_dir, reading)
        except UsageError as error:
            lines = [_cut(line, _ERROR_CHARS_MAX) for line in str(error).split("\n", _LISTED_MAX)]
            click.echo("labrys: error: " + "\n".join(lines), err=True)
            refused = True
            continue
        checked = msgspec.structs.replace(checked, checkers=in_ranked_order(checked.checkers))
        verdicts.append(checked.verdict)
        if as_json:
            click.echo(msgspec.json.encode(checked))
        else:
            for line in _lines(checked):
                click.echo(line)
    if len(verdicts) > 1 and not refused:
        from labrys.control.judging.offline.joining import JOIN_HINT, are_of_one_client_each

        if are_of_one_client_each(paths, reading):
            click.echo(JOIN_HINT, err=True)
    verdict = combine(verdicts)
    if refused and verdict is not Verdict.INVALID:
        return UsageError.exit_code
    if is_interrupted and verdict is not Verdict.INVALID:
        return EXIT_INTERRUPTED
    return EXIT_CODES[verdict]


def _check_path(path: str, runs_dir: Path, reading: Reading) -> Checked:
    """Check a file or folder within the limits of memory and time."""
    if given_file(path) is not None:
        return inputs.check_files([path], reading)
    if reading.has_default_time:
        seconds = max(reading.seconds, _TIMES_OWN_CHECK * _own_check_s(path, runs_dir))
        reading = msgspec.structs.replace(reading, seconds=seconds)

    def check() -> Checked:
        with deadline(reading.seconds):
            return _check_folder(path, runs_dir, reading)

    return inputs.within_limits(path, reading, check)


def _own_check_s(path: str, runs_dir: Path) -> float:
    """Return how long the check took when this run was made; 0 for any other folder."""
    from labrys.control.store.run_directory import find_run

    with suppress(UsageError, TypeError, ValueError):  # The check itself says what is wrong.
        return float(find_run(path, runs_dir).stored_results().timings.get("check_s", 0))
    return 0


def _follow(path: str, runs_dir: Path, reading: Reading) -> tuple[Checked, bool]:
    """Judge a file that is being written, until its first violation or its end.

    What cannot be judged in pieces is judged at the end. Also says whether it was interrupted.
    """
    from labrys.control.judging.offline.follow import WithGrace, while_written

    with WithGrace().installed() as interruption:
        more = while_written(Path(path), interruption)
        try:
            if reading.all_keys:
                raise Unfit("--all-keys requires reading the whole history at once")
            checked = check_in_pieces(path, reading, more)
        except (Unfit, memory.OutOfMemory) as error:
            click.echo(f"{path} will be checked once it is complete: {error}", err=True)
            _wait_for_end(more)
            checked = None
        # Only now is the memory free that the error kept.
        return checked or _check_path(path, runs_dir, reading), interruption.count > 0


def _wait_for_end(more: Callable[[], bool]) -> None:
    while True:
        with suppress(Unfit):  # what becomes of the file until then does not matter
            if not more():
                return


def _check_folder(path: str, runs_dir: Path, reading: Reading) -> Checked:
    is_name = re.fullmatch(r"-?\d+|latest", path) or (runs_dir / path).is_dir()
    if not Path(path).exists() and not is_name:
        if (stored := stored_path(Path(path))).exists():
            return check_file(str(stored), reading)
        raise UsageError(
            f"{path}: no such file; use a history file, a run directory, the name of a test, a "
            "number (-1 is the newest run) or 'latest'"
        )
    from labrys.checkers.etcd.report import is_report

    if is_report(Path(path)):
        return inputs.check_etcd_report(path, reading)
    from labrys.control.store.run_directory import find_run, is_run

    if Path(path).is_dir() and not is_run(Path(path)):
        if history := inputs.jepsen_history(Path(path)):
            return check_file(str(history), reading)
        raise UsageError(_runs_below(Path(path)))
    return _check_run(find_run(path, runs_dir), reading)


def _runs_below(folder: Path) -> str:
    """Say which runs are in the folders below this one, which is not a run itself."""
    from labrys.checkers.etcd.report import is_report
    from labrys.control.store.run_state import HISTORY, SPEC

    found = sorted(
        Path(place)
        for place, _, files in os.walk(folder)
        if not {SPEC, HISTORY, *inputs.HISTORY_FILES}.isdisjoint(files) or is_report(Path(place))
    )
    if not found:
        return f"{folder}: contains no run and no history"
    listed = "".join(f"\n  {run}" for run in found[-_LISTED_MAX:])
    newest = f", the last {_LISTED_MAX} of them" if len(found) > _LISTED_MAX else ""
    return f"{folder}: contains {counted(len(found), 'run')}; check one of these{newest}:{listed}"


def _check_run(run: "RunDirectory", reading: Reading) -> Checked:
    if not run.has_spec:
        if reading.model is not None or not (recheck := run.stored_results().recheck):
            return check_file(str(run.history), reading)
        if not run.is_of_cluster:  # Nothing of its spec was kept.
            raise UsageError(
                f"{run.path}: this test was written in Python and has no spec; to check its "
                f"history: {recheck}"
            )
    if reading.model is not None:
        is_named = isinstance(reading.model, str)
        flag = f"--model {reading.model}" if is_named else "with the same --model or --workload"
        raise UsageError(
            f"{run.path}: a run is checked with the model of its workload; to check its history "
            f"with another model: labrys check {run.history} {flag}"
        )
    _assert_read_as_recorded(run, reading)
    from labrys.control.scenario.stored import spec_as_it_was, spec_to_judge
    from labrys.control.systems.user_code.run_code import stand_ins

    spec = _allowed(run, spec_to_judge)
    checked = _check_as(run, spec, reading)
    is_doubtful = spec.system in stand_ins and checked.verdict is Verdict.VALID
    if is_doubtful and reading.level is None and run.stored_results().verdict is not Verdict.VALID:
        # The text of the system's file cannot show everything, such as what its imports do.
        return _check_as(run, _allowed(run, spec_as_it_was), reading)
    return checked


def _allowed(run: "RunDirectory", with_stored_files: Callable[["RunDirectory"], "Spec"]) -> "Spec":
    """Return the spec with the run's files, or with the project's if these can replace them."""
    from labrys.control.scenario.stored import spec_of
    from labrys.control.spec.project.trust import project_replaces_stored
    from labrys.control.systems.user_code.run_code import ForbiddenError

    try:
        return with_stored_files(run)
    except ForbiddenError:
        if not project_replaces_stored(run.path):
            raise
    spec = spec_of(run)
    click.echo(f"note: {run.path}: checked with your current files, not the stored ones", err=True)
    return spec


def _check_as(run: "RunDirectory", spec: "Spec", reading: Reading) -> Checked:
    if reading.level is not None:
        spec = _at_level(spec, reading.level)
    results = run.stored_results()
    if results.model is not None and reading.level is not None:
        raise UsageError(
            "--level: this test sets its own model, so check its history file instead: labrys "
            f"check {run.history} --model {results.model} --level {reading.level}"
        )
    budget = reading.limits()
    try:
        with memory.limited(reading.memory_mib):
            checkers = _judged_again(run, spec, results, budget)
    except HistoryError as error:  # of a long history, which is read only now
        raise UsageError(str(error)) from error
    if results.masked is not msgspec.UNSET:
        checkers = _despite_masking(run, results, checkers, has_new_level=reading.level is not None)
    verdict = judge.conclude_verdict(checkers, failed=bool(results.errors))
    how = {"workload": spec.workload} if results.model is None else {"model": results.model}
    return _CheckedRun(str(run.path), verdict, how, checkers, results.errors)


def _despite_masking(
    run: "RunDirectory", stored: Results, again: dict[str, CheckResult], *, has_new_level: bool
) -> dict[str, CheckResult]:
    """Keep the stored results of the checkers that read values, if the new ones differ.

    The run was judged by its real values, which are gone. A model or a log pattern may take their
    labels otherwise. The checkers that read only times and outcomes apply today's rules.
    """
    from labrys.control.store.files.masked import evidence_checksum

    both = (stored.checkers, again)
    limited = {name for each in both for name, one in each.items() if one.cause is Cause.LIMIT}
    ignored = limited | _OF_OUTCOMES
    before, now = ({n: each[n].verdict for n in each.keys() - ignored} for each in both)
    if all(before.get(n, Verdict.VALID) is now.get(n, Verdict.VALID) for n in before | now):
        return again
    is_same_test = False
    with suppress(OSError):  # the files are not as they were
        is_same_test = not has_new_level and evidence_checksum(run.path) == stored.masked
    note = (
        "the checks that need them are not repeated, and keep their results"
        if is_same_test
        else "the checkers see their labels instead, which may affect the verdict"
    )
    click.echo(f"note: {run.path}: some values are stored masked; {note}", err=True)
    if not is_same_test:
        return again
    kept = {name: one for name, one in stored.checkers.items() if name not in _OF_OUTCOMES}
    return kept | {name: one for name, one in again.items() if name in _OF_OUTCOMES}


def _assert_read_as_recorded(run: "RunDirectory", reading: Reading) -> None:
    """Raise UsageError for a flag that says how to read a file: a run says that itself."""
    if flags := flags_for_files(reading):
        raise UsageError(
            f"{', '.join(flags)}: only for history files, not for runs; to check this run's "
            f"history as a file: labrys check {run.history} --model MODEL {' '.join(flags)} ..."
        )


def _judged_again(
    run: "RunDirectory", spec: "Spec", results: Results, budget: Limits
) -> dict[str, CheckResult]:
    from labrys.checkers.responses.calls_file import CALLS
    from labrys.checkers.responses.checker import Responses
    from labrys.checkers.run.evidence import recorded_in
    from labrys.checkers.run.liveness import NotRecovered
    from labrys.checkers.run.preload import preloaded_in
    from labrys.control.judging.offline.stored_scenario import stored_scenario
    from labrys.control.migrations.results import counted_operations
    from labrys.control.nemesis.ledger import read_ledger, read_losses
    from labrys.control.store.files.log_files import read_log_files
    from labrys.control.store.files.log_times import wall_time
    from labrys.control.store.files.long_logs import logs_with_progress
    from labrys.control.store.files.roles import read_roles
    from labrys.control.store.files.statuses import read_statuses

    scenario = stored_scenario(spec, results)
    main = judge.main_checker(scenario, results.model)
    recorded = recorded_in(results.checkers, has_ended=results.verdict is not None)
    if recorded.operations is None:
        recorded = recorded._replace(operations=counted_operations(results.checkers))
    checkers = judge.judge_run(
        scenario,
        run.history_with_calls() if run.is_of_cluster else run.stored_history(),
        of_script=main if run.is_of_cluster else None,
        losses=read_losses(run.ledger),
        roles=read_roles(run.path),
        statuses=read_statuses(run.path),
        say=partial(click.echo, err=True),
        faults=read_ledger(run.ledger),
        logs=logs_with_progress(run, partial(click.echo, err=True)),
        service_logs=run.service_logs(),
        log_files=read_log_files(run.path),
        preloaded=preloaded_in(results.checkers) if spec.preload else None,
        end_states=results.end_states,
        budget=budget,
        started_at=wall_time(results.started_at or ""),
        not_recovered=msgspec.convert(results.not_recovered, NotRecovered | None),
        recorded=recorded._replace(cut_short=recorded.cut_short or results.ended_early),
    )
    if (
        Responses.name in results.checkers.keys() - checkers
        and not stored_path(run.path / CALLS).exists()
    ):
        checkers[Responses.name] = CheckResult(
            Verdict.UNKNOWN,
            f"{CALLS} is missing",
            hint="restore the missing file, or copy the complete run directory",
            cause=Cause.INCOMPLETE,
        )
    if results.ended_at_violation:
        return judge.ended_early(checkers, main, was_read="final_s" in results.timings)
    return checkers


def _at_level(spec: "Spec", level: str) -> "Spec":
    """Return the spec of a run with another consistency level. Raises UsageError for an unknown
    one."""
    from labrys.control.systems.registry import find_workload
    from labrys.workloads.workload import parse_options

    options = {**spec.workload_options, "level": level}
    try:
        parse_options(
            find_workload(spec.workload, spec.system), options, concurrency=spec.concurrency
        )
    except ValueError as error:
        raise UsageError(f"--level {level}: {error}") from error
    return msgspec.structs.replace(spec, workload_options=options)


def _cut(text: str, chars_max: int) -> str:
    return text if len(text) <= chars_max else f"{text[:chars_max]}..."


def _reading_text(name: str, value: Any) -> str:
    if name == "initial":  # "" must not look like no value at all
        return json_text(value)
    return ",".join(value) if isinstance(value, list) else str(value)


def _lines(checked: Checked) -> list[str]:
    how = "  ".join(
        f"{name}={_cut(_reading_text(name, value), _READING_CHARS_MAX)}"
        for name, value in checked.readings.items()
    )
    head = f"{checked.path}: {checked.verdict.upper()}" + (f"  ({how})" if how else "")
    if isinstance(checked, _CheckedRun):
        from labrys.control.judging.failures.conclusion import rechecked

        results = Results(checked.verdict, checkers=checked.checkers, errors=checked.errors)
        return [head, *rechecked(results)]
    return [
        head,
        *text.rig_error_lines(checked.errors),
        *text.checker_lines(
            worth_showing(checked.checkers, checked.errors), rest="--json prints them all"
        ),
    ]
