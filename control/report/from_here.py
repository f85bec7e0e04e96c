"""The commands of a stored run, as they work from this folder, and after the run was moved."""

import shlex
from pathlib import Path
from typing import Final

import msgspec

from labrys.control.spec.project import places
from labrys.control.store.run_files import RunFiles
from labrys.control.store.run_state import SPEC
from labrys.control.systems.user_code.file_names import as_typed, split

_FILES: Final = {"--system": "system", "--workload": "workload", "--compose": "compose"}
"""Flags that may name a file, and their fields in a spec."""
_HISTORY: Final = "history.jsonl"


def from_here(run: RunFiles) -> RunFiles:
    """Return the run with commands whose files are found from this folder, if they exist."""
    results = run.results
    changed = msgspec.structs.replace(
        results,
        rerun=results.rerun and _rerun(results.rerun, run),
        recheck=results.recheck and _recheck(results.recheck, run),
    )
    return msgspec.structs.replace(run, results=changed)


def _rerun(command: str, run: RunFiles) -> str:
    words, spec = _words(command), run.path / SPEC
    fields = places.in_project(run.spec, spec)
    is_by_spec = words[:2] == ["labrys", "test"] and "".join(words[2:3]).endswith(f"/{SPEC}")
    has_copy = any((run.path / f"{field}.py").exists() for field in places.missing(fields))
    has_moved_option = any(fields.get(field) != run.spec.get(field) for field in places.OPTIONS)
    is_without_override = type(fields.get("compose")) is not type(run.spec.get("compose"))
    if spec.exists() and (is_by_spec or has_copy or has_moved_option or is_without_override):
        return shlex.join(["labrys", "test", str(spec), *{"--to-the-end"} & {*words}])
    for place, word in enumerate(words[:-1]):
        file = fields.get(_FILES.get(word, ""))
        if isinstance(file, list):
            file = next(iter(file[words[:place].count(word) :]), None)
        if isinstance(file, str) and Path(split(file)[0]).is_file():
            words[place + 1] = as_typed(file)
    return command if words == _words(command) else shlex.join(words)


def _recheck(command: str, run: RunFiles) -> str:
    """Name the run where it is now: an artifact of CI was made elsewhere."""
    words = _words(command)
    if words[:2] != ["labrys", "check"] or len(words) < 3:
        return command
    if run.path in (Path(words[2]), Path(words[2]).parent):
        return command
    words[2] = str(run.path / _HISTORY if Path(words[2]).name == _HISTORY else run.path)
    return shlex.join(words)


def _words(command: str) -> list[str]:
    """Return the words of a command; none if it is damaged."""
    try:
        return shlex.split(command)
    except ValueError:
        return []
