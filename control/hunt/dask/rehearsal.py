"""A short run without faults. It shows which files a test uses, and whether a worker has them."""

import os
import sys
from collections.abc import Hashable, Iterator, Mapping
from pathlib import Path
from typing import Any

import msgspec

from labrys.control.base.secrets import masking
from labrys.control.base.secrets.variables import read_by_clients
from labrys.control.base.temporary import temporary_folder
from labrys.control.experiments.own_errors import told_by_line
from labrys.control.hunt.search.first_run import first_spec
from labrys.control.report.terminal import text
from labrys.control.run.diagnostics import tested
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.spec.compose import contents
from labrys.control.spec.project.tested import Tested, read_tested
from labrys.control.spec.spec import Spec
from labrys.control.store.provenance.ignored import ignored
from labrys.control.store.provenance.imports import is_installed
from labrys.control.systems.user_code import own_file


class Rehearsal(msgspec.Struct, frozen=True):
    """The result of that run."""

    verdict: str
    why: str
    installed: str | None
    """The checksum of what it put on the nodes."""
    client: str | None
    """The checksum of the files that a `client_command` names."""
    tested: Tested | None
    used: list[str]
    """The paths that it is known to have read or executed."""
    ignored: set[Path]
    """Those of them that git ignores."""
    contents: Mapping[Hashable, Any]
    """What it has looked up for simulated containers."""
    variables: dict[str, str]
    """The environment variables that its clients have read."""
    labels: dict[str, str]
    """The labels that mask the credentials in all of this and in the spec, by their values."""

    def difference(self, wanted: "Rehearsal") -> str | None:
        """Say how this run on a worker differs from the run on the user's machine."""
        if self.verdict != wanted.verdict:
            return (
                f"a short trial run is {self.verdict} on the worker, but {wanted.verdict} on this "
                f"machine ({self.why})"
            )
        if self.installed != wanted.installed:
            return "`install` puts different files on the nodes"
        return None if self.client == wanted.client else "`client_command` names another program"


def rehearse(spec: Spec) -> Rehearsal:
    """Make the first run of a hunt in this process. Raises UsageError."""
    read_by_clients.clear()
    generated = msgspec.structs.replace(spec, operations=None, regression=False)
    with temporary_folder("hunt") as folder, told_by_line():
        outcome = run_test(
            first_spec(generated, spec.nodes),
            folder,
            RunOptions(keep=lambda verdict: True, draw=False),
        )
        record, results = read_tested(outcome.run.path), outcome.results
    recorded = []
    if record is not None:
        recorded = [os.path.join(record.project, name) for name in record.files | record.programs]
    versions = results.versions
    mapped = [name for name in versions if name.startswith("/")]
    used = sorted({*recorded, *mapped, *_read_by_python()})
    return Rehearsal(
        verdict=results.verdict_or_error.value,
        why=text.reason(results),
        installed=versions.get("files of the program"),
        client=versions.get("files of the client"),
        tested=record,
        used=used,
        ignored=ignored(it for it in map(Path, used) if it.is_absolute() and not is_installed(it)),
        contents=dict(contents.known),
        variables=dict(read_by_clients),
        labels=masking.labels_in(repr((spec, contents.known, read_by_clients))),
    )


def _read_by_python() -> Iterator[str]:
    for files in (*own_file.read.values(), *tested.read_before.values()):
        yield from files
    for name, module in [*sys.modules.items()]:
        file = getattr(module, "__dict__", {}).get("__file__")
        is_ours = name.partition(".")[0] in ("labrys", "__main__", "__mp_main__")
        if isinstance(file, str) and not is_ours:
            yield file
