"""The versions and settings that were tested."""

import re
from collections.abc import Iterator, Mapping
from itertools import islice
from pathlib import PurePath
from typing import Final

from labrys.checkers.logs.marks import without_time
from labrys.control.base.node_names import by_role
from labrys.control.base.secrets.masking import masked
from labrys.control.base.secrets.requests import Secrets
from labrys.control.report.bug_report.case import Case
from labrys.control.report.bug_report.markup import code, names
from labrys.control.report.labels import cut
from labrys.control.spec.project.tested import read_tested
from labrys.control.store.run_directory import RunDirectory
from labrys.control.store.run_files import RunFiles
from labrys.control.systems.registry import SIMULATED

_LISTED_MAX: Final = 6
_WRAPPERS: Final = ("sh", "dash", "bash", "env")
_FIRST_LINES: Final = 1_000
_CONTEXT_CHARS: Final = 60
_VERSION: Final = re.compile(
    r"(?i)(version\W{1,4}|\b(?:starting [\w-]+|server|release) |\bv)\d+\.\d+(\.\d+)?(?![.:]?\d)"
    r"|\b[a-z][\w-]+[ /]\d+\.\d+\.\d+(?![.:]?\d)"
)
_IMPORT: Final = re.compile(r"^\s*(?:from|import) (\w+)", re.MULTILINE)
_SETTINGS: Final = {
    "system_options": "Settings of the system",
    "workload_options": "Settings of the clients",
    "bug": "Deliberate bug",
}


def versions(
    run: RunFiles, case: Case, sources: Mapping[str, str], secrets: Secrets
) -> Iterator[str]:
    """Yield a line for everything that identifies the tested programs."""
    yield from [*_of_server(run, case)] or ["The server did not state its version."]
    if tested := read_tested(run.path):
        if tested.commit:
            changes = ", with uncommitted changes" if tested.dirty else ""
            yield f"Commit of the project that has the test: {code(tested.commit)}{changes}"
        yield from (f"Image {code(name)}: {code(its)}" for name, its in tested.images.items())
        for path, checksum in islice(tested.programs.items(), _LISTED_MAX):
            if (name := PurePath(path).name) not in _WRAPPERS:
                yield f"{code(name)}, whose SHA-256 begins with {code(checksum)}"
    imported = {name for text in sources.values() for name in _IMPORT.findall(text)}
    wanted = {"Python", "C library", "labrys", *imported}
    if used := [code(f"{n} {its}") for n, its in run.results.versions.items() if n in wanted]:
        yield f"On the testing machine: {', '.join(used)}"
    for field, title in _SETTINGS.items():
        if value := run.spec.get(field):
            pairs = value.items() if isinstance(value, dict) else ()
            settings = map(code, secrets.command([f"{name}={its}" for name, its in pairs]))
            yield f"{title}: {', '.join(settings) or code(value)}"


def _of_server(run: RunFiles, case: Case) -> Iterator[str]:
    transcript = case.transcript
    if run.results.system == SIMULATED and run.results.release:
        yield f"Server version: {code(f'{SIMULATED} {run.results.release}')}"
    for node, version in transcript.versions.items():
        yield f"Server version on {names([node])}: {code(version)}"
    logs = RunDirectory(run.path).node_logs()
    for node, *_ in by_role([*logs]).values():
        lines = map(_around_version, filter(_VERSION.search, islice(logs[node], _FIRST_LINES)))
        distinct = dict.fromkeys(filter(None, lines))
        for line in sorted(distinct, key=lambda each: "version" not in each.lower())[:2]:
            yield f"{names([node])} logged {code(line)}"
    servers = {
        f"Server: {it.server}" for its in transcript.requests.values() for it in its if it.server
    }
    for text in dict.fromkeys([*transcript.announced, *sorted(servers)]):
        yield f"The server's responses had {code(text)}"


def _around_version(line: str) -> str:
    text = masked(without_time(line))
    if (found := _VERSION.search(text)) is None:
        return ""
    start = found.start() - _CONTEXT_CHARS
    return cut(f"…{text[start:]}" if start > 0 and cut(text) != text else text)
