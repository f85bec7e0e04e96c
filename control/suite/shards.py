"""`labrys suite --merge`: the shards of a night as one suite."""

import os
import shlex
import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import msgspec

from labrys.control.errors import MachineError, UsageError
from labrys.control.store.new_run import fresh_run_folder
from labrys.control.store.run_directory import REPORT, RunDirectory
from labrys.control.suite.cells import Cell
from labrys.control.suite.flags import parse_shard
from labrys.control.suite.plan import Run, still_owed
from labrys.control.suite.record import replay_command
from labrys.control.suite.summary import Result, Skipped, Summary
from labrys.control.suite.writing import SUMMARY

Shards = dict[Path, Summary]
"""By their folders."""


def find_shards(places: Sequence[Path], suite: str, seed: int | None) -> Shards:
    """Return the shards of one night, from folders at any depth below `places`.

    The night is that of `seed`, or else the newest; of each shard the newest counts. Raises
    UsageError if there is none, or if a summary cannot be read.
    """
    files = {file.resolve() for place in places for file in place.rglob(SUMMARY)}
    found = {file.parent: _read(file) for file in files if file.parent.parent.name == suite}
    shards = [
        (folder, shard)
        for folder, shard in sorted(found.items(), key=lambda pair: pair[1].started_at)
        if shard.shard != "1/1" and seed in (None, shard.seed)
    ]
    if not shards:
        of_seed = "" if seed is None else f" with seed {seed}"
        raise UsageError(
            f"--merge {' '.join(map(str, places))}: has no shard of the suite {suite}{of_seed}; "
            "name a folder that contains the runs directories written by `labrys suite --shard "
            "I/N`"
        )
    newest = shards[-1][1]
    by_number = {
        parse_shard(shard.shard).number: (folder, shard)
        for folder, shard in shards
        if (shard.seed, _count(shard)) == (newest.seed, _count(newest))
    }
    return dict(by_number[number] for number in sorted(by_number))


def merged(shards: Shards, folder: Path, runs_dir: Path) -> Summary:
    """Return the summary for `folder`, with the runs copied to `runs_dir`. Raises MachineError.

    A shard that is missing is an error of the suite: its runs might have failed.
    """
    parts = list(shards.values())
    first = parts[0]
    wanted = [f"{number}/{_count(first)}" for number in range(1, _count(first) + 1)]
    missing = [name for name in wanted if name not in {part.shard for part in parts}]
    return msgspec.structs.replace(
        first,
        shard="1/1",
        merged=[home.name for home in shards],
        rerun=first.rerun.replace(f" --shard {first.shard}", ""),
        started_at=min(part.started_at for part in parts),
        seconds=max(part.seconds for part in parts),
        finished=all(part.finished for part in parts),
        stopped=next((part.stopped for part in parts if part.stopped), None),
        interrupted=any(part.interrupted for part in parts),
        passes=max(part.passes for part in parts),
        failures=[
            *(f"shard {name} with seed {first.seed} is missing" for name in missing),
            *(f"shard {part.shard}: {why}" for part in parts for why in part.failures),
        ],
        runs=[
            _moved(run, home, folder, runs_dir)
            for home, part in shards.items()
            for run in part.runs
        ],
        skipped=[run for part in parts for run in part.skipped],
        changes=[],
        unusual=[],
        dirty=any(part.dirty for part in parts) or first.dirty,
    )


def owed_after(summary: Summary, cells: Sequence[Cell], owed: Sequence[str]) -> list[str]:
    """Return `still_owed` after a night that has ended."""
    by_name = {name: cell for cell in cells for name in (cell.former_name, cell.name)}

    def planned(runs: Sequence[Result | Skipped]) -> list[Run]:
        return [Run(by_name[run.cell], run.number, 0) for run in runs if run.cell in by_name]

    ran = [run for run in summary.runs if not run.interrupted]
    cut_short = [run for run in summary.runs if run.interrupted]
    return still_owed(cells, owed, planned(ran), planned([*cut_short, *summary.skipped]))


def _read(file: Path) -> Summary:
    try:
        content = msgspec.json.decode(file.read_bytes(), type=dict[str, Any])
        return msgspec.convert({**content, "expectations": content.get("cells", [])}, Summary)
    except (OSError, msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise UsageError(
            f"{file}: cannot be read: {error}; remove it to merge the other shards"
        ) from error


def _count(shard: Summary) -> int:
    return parse_shard(shard.shard).of


def _moved(run: Result, home: Path, folder: Path, runs_dir: Path) -> Result:
    """Return a run of the shard in `home` as one of the suite in `folder`."""
    here = folder.resolve()

    def fetched(*paths: str | None) -> list[str]:
        found = (_fetched((home / path).resolve(), home, runs_dir) for path in paths if path)
        return [os.path.relpath(path, here) for path in found if path is not None]

    def report(path: str) -> str | None:
        return f"{path}/{REPORT}" if (here / path / REPORT).exists() else None

    changed: dict[str, Any] = dict.fromkeys(("path", "report", "recheck", "replay"))
    for path in fetched(run.path):
        changed = {
            "path": path,
            "report": report(path),
            "recheck": shlex.join(["labrys", "check", os.path.relpath(here / path)]),
            "replay": run.replay and replay_command(here / path, run.env),
        }
    if run.confirmed is not None:
        again = fetched(*run.confirmed.paths)
        changed["confirmed"] = msgspec.structs.replace(run.confirmed, paths=again)
    shrunk = {
        name: msgspec.structs.replace(
            small, path=path, report=report(path), replay=replay_command(here / path, run.env)
        )
        for name, small in run.shrunk.items()
        for path in fetched(small.path)
    }
    retried = fetched(*run.retried_paths)
    return msgspec.structs.replace(
        run, **changed, retried_paths=retried, shrunk=shrunk, bug_reports={}
    )


def _fetched(run: Path, home: Path, runs_dir: Path) -> Path | None:
    """Return the place of a run in `runs_dir`; None if it is not among the runs beside `home`."""
    if not run.is_dir() or run.parent.parent != home.parent.parent.parent:
        return None
    if run.parent.parent == runs_dir.resolve():
        return run
    copy = fresh_run_folder(runs_dir, run.parent.name, run.name)
    try:
        shutil.copytree(run, copy, symlinks=True, dirs_exist_ok=True)
        RunDirectory(copy).call_latest()
    except OSError as error:
        raise MachineError(f"{run}: cannot be copied to {runs_dir}: {error}") from error
    return copy
