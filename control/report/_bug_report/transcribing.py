"""Stores the part of a run's notes that its findings need, without credentials."""

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

import msgspec
from msgspec.structs import replace

from labrys.control._secrets.masking import masked_json
from labrys.control._transcript.set_up import Action
from labrys.control._transcript.traffic import Exchange, Traffic
from labrys.control.report._bug_report.attribution import by_operation
from labrys.control.report._bug_report.messages import request_of
from labrys.control.report._bug_report.secrets import Secrets
from labrys.control.report._bug_report.selection import distinct_findings, operations_of, select
from labrys.control.store._files.transcript import TRANSCRIPT, Request, Transcript
from labrys.control.store.run_directory import write_atomically
from labrys.control.store.run_files import read_run

_FINDINGS_MAX: Final = 3
_REQUESTS_MAX: Final = 50
"""The limit for one operation, which may poll, and for the set-up."""


def write_transcript(run_dir: Path, notes: Transcript, traffic: Traffic) -> None:
    """Add the requests to the `notes` of a run that has been judged, and write the file."""
    wanted, secrets = _of_findings(run_dir, notes, traffic.exchanges()), Secrets()
    changing = (each for each in traffic.of_set_up if not each.request.startswith(b"GET "))
    set_up = {(each.host, each.request): each for each in changing}.values()

    def requests(exchanges: Iterable[Exchange]) -> list[Request]:
        return [*filter(None, (request_of(each, secrets) for each in exchanges))][:_REQUESTS_MAX]

    def masked() -> Transcript:
        return replace(
            notes,
            actions=tuple(_masked_actions(notes.actions, secrets)),
            set_up_requests=tuple(requests(set_up)),
            requests={call: requests(its) for call, its in wanted.items()},
        )

    masked()  # A token may appear in a response before a header shows that it is a secret.
    content = masked_json(msgspec.json.encode(masked()))
    write_atomically(run_dir / TRANSCRIPT, msgspec.json.encode(content))


def _of_findings(
    run_dir: Path, notes: Transcript, exchanges: list[Exchange]
) -> dict[int, list[Exchange]]:
    if not exchanges:
        return {}
    run = read_run(run_dir, with_logs=False)
    findings = distinct_findings(run.results)[:_FINDINGS_MAX]
    calls = {each.call for _, finding in findings for each in select(run, finding).operations}
    found = by_operation(exchanges, operations_of(run), notes.nodes)
    return {call: found[call] for call in sorted(calls) if found.get(call)}


def _masked_actions(actions: Iterable[Action], secrets: Secrets) -> Iterator[Action]:
    """Yield each action once, because a health check may repeat a script."""
    seen = set()
    for action in actions:
        if action[1:] not in seen:
            seen.add(action[1:])
            is_command = action.kind in ("start", "image")
            words = secrets.command(action.words) if is_command else map(secrets.text, action.words)
            yield action._replace(words=tuple(words))
