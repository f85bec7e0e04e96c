"""Stores the part of a run's notes that its findings need, without credentials."""

from collections.abc import Iterable, Iterator
from itertools import chain
from pathlib import Path
from typing import Final

import msgspec
from msgspec.structs import replace

from labrys.checkers.long.events import events_of
from labrys.checkers.run import preload
from labrys.control.base.secrets.masking import masked_json
from labrys.control.base.secrets.requests import Secrets
from labrys.control.base.transcript.probes import needed_for_set_up, without_probes
from labrys.control.base.transcript.traffic import Exchange, Traffic
from labrys.control.report.bug_report.attribution import by_operation
from labrys.control.report.bug_report.messages import announced_versions, request_of
from labrys.control.report.bug_report.selection import (
    distinct_findings,
    operations_of,
    select,
    sent_by,
)
from labrys.control.store.files import originals
from labrys.control.store.files.transcript import TRANSCRIPT, Action, Request, Transcript
from labrys.control.store.run_directory import write_atomically
from labrys.control.store.run_files import RunFiles, read_run

_FINDINGS_MAX: Final = 3
_ANNOUNCED_MAX: Final = 5
_REQUESTS_MAX: Final = 50
"""The limit for one operation, which may poll, and for the set-up."""


def write_transcript(run_dir: Path, notes: Transcript, traffic: Traffic) -> None:
    """Add the requests to the `notes` of a run that has been judged, and write the file.

    The values that only the transcript shows to be credentials count as found by the run.
    """
    exchanges = traffic.exchanges()
    run = RunFiles(run_dir)
    if exchanges:  # Those of a long run reach back only a few seconds.
        run = read_run(run_dir, with_logs=False)
        run = replace(run, ops=events_of(run.ops).recent(exchanges[0].sent_ns))
    wanted, sent = _of_findings(run, notes, exchanges)
    wanted = {call: without_probes(its, traffic.of_set_up) for call, its in wanted.items()}
    secrets, set_up = (
        Secrets(sent, found := originals.found(run_dir)),
        needed_for_set_up(traffic.of_set_up),
    )
    answered = chain(traffic.of_set_up, *wanted.values(), exchanges[-1:])
    announced = [*dict.fromkeys(chain.from_iterable(map(announced_versions, answered)))]
    wrong_reads = dict(_wrong_reads(run, exchanges))

    def requests(exchanges: Iterable[Exchange]) -> list[Request]:
        return [*filter(None, (request_of(each, secrets) for each in exchanges))][:_REQUESTS_MAX]

    def masked() -> Transcript:
        return replace(
            notes,
            actions=tuple(_masked(each, secrets) for each in _once_each(notes.actions)),
            later_starts=tuple(_masked(each, secrets) for each in notes.later_starts),
            set_up_requests=tuple(requests(set_up)),
            requests={call: requests(its) for call, its in wanted.items()},
            announced=tuple(announced[:_ANNOUNCED_MAX]),
            preload_write=tuple(requests(traffic.of_preload)),
            preload_reads={key: it for key, its in wrong_reads.items() for it in requests(its)},
        )

    masked()  # A token may appear in a response before a header shows that it is a secret.
    found.update(secrets.found())
    content = masked_json(msgspec.json.encode(masked()), sent)
    write_atomically(run_dir / TRANSCRIPT, msgspec.json.encode(content))


def _of_findings(
    run: RunFiles, notes: Transcript, exchanges: list[Exchange]
) -> tuple[dict[int, list[Exchange]], set[str]]:
    """Return the exchanges of the operations behind the findings, and the data that those send."""
    findings = distinct_findings(run.results)[:_FINDINGS_MAX]
    calls = {each.call: each for _, finding in findings for each in select(run, finding).operations}
    found = by_operation(exchanges, operations_of(run), notes.nodes)
    return {call: found[call] for call in sorted(calls) if found.get(call)}, sent_by(calls.values())


def _wrong_reads(run: RunFiles, exchanges: list[Exchange]) -> Iterator[tuple[str, list[Exchange]]]:
    """Yield the preloaded key that each finding shows, with its last read if that was recorded."""
    checkers = run.results.checkers
    loaded = preload.preloaded_in(checkers)
    for finding in checkers[preload.NAME].findings if loaded.mismatches else ():
        if wrong := preload.example_of(finding, loaded):
            reads = (each for each in exchanges if each.sent_ns > loaded.ended_ns)
            yield wrong.key, [each for each in reads if wrong.key.encode() in each.request][-1:]


def _once_each(actions: Iterable[Action]) -> Iterable[Action]:
    """Drop repeated actions, such as a script that polls."""
    first: dict[object, Action] = {}
    for action in actions:
        first.setdefault(action[1:], action)
    return first.values()


def _masked(action: Action, secrets: Secrets) -> Action:
    is_command = action.kind in ("start", "image")
    words = secrets.command(action.words) if is_command else map(secrets.text, action.words)
    return action._replace(words=tuple(words))
