"""The commands of a stored run, as they work from this folder, and after the run was moved."""

import shlex
from pathlib import Path
from typing import Final

import msgspec

from labrys.control.store.run_files import RunFiles
from labrys.control.systems.file_names import as_typed, split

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
    words = _words(command)
    for place, word in enumerate(words[:-1]):
        file = run.spec.get(_FILES.get(word, ""))
        if isinstance(file, str) and Path(split(file)[0]).is_file():
            words[place + 1] = as_typed(file)
    return command if words == _words(command) else shlex.join(words)


def _recheck(command: str, run: RunFiles) -> str:
    """Name the run where it is now: an artifact of CI was made elsewhere."""
    words = _words(command)
    if words[:2] != ["labrys", "check"] or len(words) < 3 or Path(words[2]).exists():
        return command
    words[2] = str(run.path / _HISTORY if Path(words[2]).name == _HISTORY else run.path)
    return shlex.join(words)


def _words(command: str) -> list[str]:
    """Return the words of a command; none if it is damaged."""
    try:
        return shlex.split(command)
    except ValueError:
        return []
