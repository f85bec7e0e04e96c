"""`labrys replay --until` and `--diagram`: from a finding of a simulated run to its cause."""

import os
import shlex
import shutil
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, Final, NamedTuple

import click
import msgspec

from labrys.checkers.verdict import EXIT_CODES, Verdict
from labrys.control.base.choices import check_choice
from labrys.control.base.interruption import Interrupted
from labrys.control.base.secrets.found import Found
from labrys.control.base.secrets.masking import masked
from labrys.control.base.secrets.requests import watch
from labrys.control.base.stored_file import detach
from labrys.control.base.temporary import on_disk, temporary_folder
from labrys.control.environments.backends import backend_of
from labrys.control.errors import EXIT_INTERRUPTED, MachineError, UsageError
from labrys.control.experiments.debugging.moments import VIOLATION, Moments, Violation, seconds
from labrys.control.experiments.debugging.stack_summary import own_code_first
from labrys.control.experiments.debugging.watched_replay import Replayed, Stop, replayed
from labrys.control.experiments.replay.replay import recorded_for
from labrys.control.maelstrom.journal import read_trace
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.report.diagram.page import DIAGRAM, diagram_page
from labrys.control.report.diagram.rows import Focus, diagram_of
from labrys.control.report.labels import one_line
from labrys.control.run.diagnostics.tested import files_read
from labrys.control.run.diagnostics.users_files import remove_ignored
from labrys.control.scenario.resolve import fetch_for
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.stored import spec_of
from labrys.control.sim.base_environment import BaseEnvironment
from labrys.control.sim.base_machine import BaseMachine
from labrys.control.sim.inspection.debugging import Session
from labrys.control.sim.simulator import MS_NS, SECOND_NS
from labrys.control.spec.spec import Spec
from labrys.control.store.files.inspection import Inspection
from labrys.control.store.files.masked import remove_secret_files
from labrys.control.store.files.masked_logs import store_logs
from labrys.control.store.files.trace import Trace
from labrys.control.store.results import Results
from labrys.control.store.run_directory import RunDirectory, find_run, write_atomically

_BEFORE_NS: Final = 3 * SECOND_NS
_AFTER_NS: Final = 200 * MS_NS
"""How much a diagram shows around what a finding names."""
_PRINTED_NS: Final = 1000
"""The least difference between two times that are printed."""
_STACKS: Final = "stacks.txt"


class Wish(NamedTuple):
    """The flags."""

    until: str | None = None
    since: str | None = None
    diagram: bool = False
    debug: str | None = None

    @property
    def flag(self) -> str:
        """The one that errors name."""
        return "--diagram" if self.until is None else "--until"


class Told(msgspec.Struct, frozen=True):
    """What `--json` prints; None: it was not asked for."""

    path: str
    difference: str | None
    """None: the replay was the same as the run."""
    stopped_s: float | None
    nodes: list[Inspection]
    files: str | None
    diagram: str | None


def look_and_print(reference: str, runs_dir: Path, wish: Wish, *, as_json: bool) -> int:
    """Replay a run as wished; return 0 if it was the same, and otherwise the code of `unknown`."""
    run = find_run(reference, runs_dir)
    say = (lambda line: None) if as_json else click.echo
    try:
        told = look(run, wish, say)
    except Interrupted:
        return EXIT_INTERRUPTED
    code = 0 if told.difference is None else EXIT_CODES[Verdict.UNKNOWN]
    if as_json:
        click.echo(msgspec.json.encode({**msgspec.structs.asdict(told), "exit": code}))
    return code


def look(
    run: RunDirectory, wish: Wish, say: Callable[[str], None], *, is_fetched: bool = False
) -> Told:
    """Replay a run, and write what is wished into its directory.

    `is_fetched`: this command has built or downloaded what the test needs. Raises LabrysError, and
    Interrupted.
    """
    if wish.diagram and wish.debug is None and run.has_spec and _has_recorded_messages(run):
        return _drawn_from_record(run, wish, say)
    spec, results = _simulated(run, wish.flag, say)
    if wish.debug is not None:
        check_choice("node", wish.debug, spec.node_names, where="--debug")
    moments = Moments(run, results)
    violation = moments.violation
    until_ns = None if wish.until is None else moments.named(wish.until, "--until")
    # A line of a log has only milliseconds, but an invariant tells when it is broken.
    has_invariants = not Scenario(spec).backend.runs_programs
    is_at_invariant = bool(
        wish.until == VIOLATION and has_invariants and violation and violation.log_line
    )
    if until_ns is not None and is_at_invariant:
        until_ns += MS_NS
    is_short = spec.is_listed  # as of a shrunk run
    span = _span(wish, moments, until_ns, is_short=is_short) if wish.diagram else None
    halt = _Halt(run, wish.debug, say, suspect=violation.node if violation else None)
    at_first_line = None if wish.debug is None else halt.at_first_line
    stop = None if until_ns is None else Stop(until_ns, is_at_invariant, halt.act, at_first_line)
    if violation is not None:
        say(f"violation  {one_line(violation.sentence)}")
    diagram = run.path / DIAGRAM
    if not is_fetched:
        fetch_for(spec)

    def replay(stop: Stop | None) -> Replayed:
        with replayed(run, spec, span=span, stop=stop) as again:
            if span is not None:
                write_atomically(diagram, _page_of_replay(run, spec, again, violation).encode())
            return again

    again = replay(stop)
    if stop is not None and halt.missed_ns is not None:
        again = replay(stop._replace(at_ns=halt.missed_ns + 1, is_at_invariant=False))
    if halt.awaited is not None and again.difference is None:
        raise UsageError(halt.no_start())
    if stop is not None and halt.folder is None:
        say(f"the replay ended before {seconds(stop.at_ns)} s")
    if span is not None:
        say(f"diagram    {diagram}")
    so_far = "" if again.stopped_ns is None else f" up to {seconds(again.stopped_ns)} s"
    say(f"replay     {again.difference or f'identical to {run.path}{so_far}'}")
    return Told(
        path=str(run.path),
        difference=again.difference,
        stopped_s=None if again.stopped_ns is None else again.stopped_ns / SECOND_NS,
        nodes=halt.nodes,
        files=None if halt.folder is None else str(halt.folder),
        diagram=None if span is None else str(diagram),
    )


def _drawn_from_record(run: RunDirectory, wish: Wish, say: Callable[[str], None]) -> Told:
    """Write the diagram of a run with real processes, from the messages that it has recorded."""
    spec, moments = spec_of(run), Moments(run, _results(run))
    until_ns = None if wish.until is None else moments.named(wish.until, "--until")
    span = _span(wish, moments, until_ns, is_short=spec.is_listed)
    trace, full_ns = read_trace(run.path, *span)
    notes = []
    if full_ns is not None and full_ns <= trace.until_ns:
        notes.append(f"Messages were recorded only up to {seconds(full_ns)} s.")
    page = _page(run, spec, run, trace, moments.violation, notes)
    write_atomically(run.path / DIAGRAM, page.encode())
    if moments.violation is not None:
        say(f"violation  {one_line(moments.violation.sentence)}")
    for line in (*notes, f"diagram    {run.path / DIAGRAM}"):
        say(line)
    return Told(str(run.path), None, None, [], None, str(run.path / DIAGRAM))


def _has_recorded_messages(run: RunDirectory) -> bool:
    """Whether labrys carried the messages of a real run, and so recorded them."""
    return not backend_of(spec_of(run).env).has_network


def _simulated(run: RunDirectory, flag: str, say: Callable[[str], None]) -> tuple[Spec, Results]:
    spec = recorded_for(run, None, lambda line: say(f"replay     {line}"))
    if not backend_of(spec.env).is_simulated:
        again = shlex.join(["labrys", "replay", str(run.path), "--env", "sim"])
        raise UsageError(
            f"{flag}: {run.path} ran in {spec.env}, but only simulated runs can be reproduced "
            f"exactly. Replay it in the simulator ({again}), or find the failure with labrys "
            f"hunt. Then use {flag} on the simulated run"
        )
    return spec, _results(run)


def _results(run: RunDirectory) -> Results:
    if (results := run.read_results()) is None:
        raise UsageError(f"{run.path}: has no verdict: the run is still in progress, or it died")
    return results


def _span(wish: Wish, moments: Moments, until_ns: int | None, *, is_short: bool) -> tuple[int, int]:
    """Return what a diagram shows: by default all of a short run, or what a finding is about."""
    first_ns, last_ns = 0, moments.end_ns + MS_NS
    if moments.violation is not None and not is_short:
        first_ns, last_ns = moments.violation.span
        last_ns += _AFTER_NS
    if until_ns is not None:
        first_ns, last_ns = min(first_ns, until_ns), until_ns
    if wish.since is None:
        return max(first_ns - _BEFORE_NS, 0), last_ns
    since_ns = moments.named(wish.since, "--since")
    if until_ns is not None and since_ns >= until_ns:
        raise UsageError(f"--since {wish.since}: must be before --until, {seconds(until_ns)} s")
    is_after_finding = until_ns is None and since_ns >= last_ns
    return since_ns, moments.end_ns + MS_NS if is_after_finding else last_ns


def _page_of_replay(
    run: RunDirectory, spec: Spec, again: Replayed, violation: Violation | None
) -> str:
    assert again.tracer is not None, "it was traced"
    if again.difference is None:
        return _page(run, spec, again.run, again.tracer.trace(), violation, ())
    note = f"This diagram does not show the stored run, because the replay {again.difference}"
    return _page(run, spec, again.run, again.tracer.trace(), None, [note])


def _page(
    run: RunDirectory,
    spec: Spec,
    traced: RunDirectory,
    trace: Trace,
    violation: Violation | None,
    notes: Sequence[str],
) -> str:
    """Return the diagram for `run`; `traced` is that, or its replay."""
    focus = Focus()
    if violation is not None:
        focus = Focus(violation.sentence, violation.at_ns, violation.ops, violation.log_line)
    scenario = Scenario(spec)
    diagram = diagram_of(
        trace,
        traced.from_events(lambda all_: all_.during(trace.since_ns, trace.until_ns, focus.ops)),
        read_ledger(traced.ledger),
        nodes=spec.node_names,
        focus=focus,
        describe=scenario.system.describe_message,
    )
    diagram.notes[:0] = notes
    is_exact = scenario.backend.is_simulated
    command = shlex.join(["labrys", "replay", str(run.path)]) if is_exact else ""
    return diagram_page(diagram, title=f"{spec.name}, seed {spec.seed}", command=command)


class _Halt:
    """What happens where a replay stops."""

    def __init__(
        self,
        run: RunDirectory,
        debug: str | None,
        say: Callable[[str], None],
        *,
        suspect: str | None,
    ) -> None:
        self.nodes: list[Inspection] = []
        self.folder: Path | None = None
        self.awaited: str | None = None
        """Why the debugger waits for a start, in words; None: it does not."""
        self.missed_ns: int | None = None
        """The time of a start whose first line the replay has passed."""
        self._begun_ns: int | None = None
        """The time of the latest start of the debugged node that came to its first line."""
        self._run = run
        self._debug = debug
        self._say = say
        self._suspect = suspect

    def act(self, env: BaseEnvironment[Any], session: Session) -> bool:
        now = seconds(env.world.now_ns)
        self.nodes = [machine.inspect() for machine in env.machines.values()]
        shown = [each for each in self.nodes if self._debug in (None, each.node)]
        if self._debug is not None and not shown[0].threads:
            machine = env.machines[self._debug]
            if machine.process is not None and machine.born_ns == self._begun_ns:
                self.missed_ns, self._begun_ns = self._begun_ns, None
                return False
        stacks = _text(own_code_first(shown, self._suspect), is_brief=True)
        self._say(f"stopped    at {now} s\n\n{stacks}")
        self.folder = self._run.path / f"until-{now}"
        self._keep(env, self.folder)
        self._say(f"files      {self.folder}")
        if self._debug is None:
            return False
        if shown[0].threads:
            env.machines[self._debug].process._debug(session)
        else:
            self.awaited = f"{shown[0].state} at {now} s"
        return True

    def at_first_line(self, machine: BaseMachine[Any], session: Session) -> None:
        if machine.name != self._debug:
            return
        self._begun_ns = machine.born_ns
        if self.awaited is not None and machine.process is not None:
            self.awaited = None
            self._say(
                f"debugger   paused before the first line of {machine.name}'s program (start "
                f"number {machine.lives}, at {seconds(machine.born_ns)} s)"
            )
            machine.process._debug_start(session)

    def no_start(self) -> str:
        """Return the error for a start that was awaited in vain."""
        problem = (
            f"--debug {self._debug}: the node {self.awaited} and does not start again, so there "
            "is nothing to debug"
        )
        if self._begun_ns is None:
            return f"{problem}; choose another node"
        return (
            f"{problem}; to debug its last start, use --until "
            f"{seconds(self._begun_ns + _PRINTED_NS)}"
        )

    def _keep(self, env: BaseEnvironment[Any], folder: Path) -> None:
        """Write the files and the log of each node, and the stacks; all or nothing."""
        fresh, found = folder.with_name(f".{folder.name}"), Found()
        for each in (*env.world.traffic.of_set_up, *env.world.traffic.exchanges()):
            watch(each.request + b"\n" + each.response, found)
        try:
            detach(fresh)
            detach(folder)
            shutil.rmtree(fresh, ignore_errors=True)
            with temporary_folder("unmasked", on_disk()) as private:
                for name, machine in env.machines.items():
                    (place := private / "nodes" / name).mkdir(parents=True)
                    BaseEnvironment.collect_logs(env, name, place)
                    machine._copy_files(private / name)
                store_logs(private, found=found)
                for name in env.machines:
                    remove_secret_files(private / name, found)
                    remove_ignored(private / name, files_read())
                    shutil.move(private / name, private / "nodes" / name / "home")
                shutil.copytree(private / "nodes", fresh, symlinks=True, copy_function=_copy_sparse)
            (fresh / _STACKS).write_text(found.hide(masked(_text(self.nodes))))
            shutil.rmtree(folder, ignore_errors=True)
            fresh.rename(folder)
        except OSError as error:
            shutil.rmtree(fresh, ignore_errors=True)
            raise MachineError(f"{folder}: cannot save the nodes' files: {error}") from error


def _copy_sparse(source: str, target: str) -> None:
    """Copy a file without filling its holes: a database reserves far more than it uses."""
    if not os.path.isfile(source):  # a socket or a pipe
        return
    with open(source, "rb") as content, open(target, "wb") as copy:
        while block := content.read(1 << 16):
            if block.strip(b"\0"):
                copy.write(block)
            else:
                copy.seek(len(block), os.SEEK_CUR)
        copy.truncate()
    shutil.copymode(source, target)


def _text(nodes: list[Inspection], *, is_brief: bool = False) -> str:
    blocks = (each.lines(is_brief=is_brief) for each in nodes)
    return "\n".join("".join(f"{one_line(line)}\n" for line in lines) for lines in blocks)
