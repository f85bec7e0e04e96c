"""Whole runs of notes.py."""

import json
from pathlib import Path

from tests.whole_runs import WholeRun

NOTES = Path(__file__).with_name("notes.py")


def run_notes(folder, habit, *words, system=NOTES, env="sim"):
    """Return the results of a run, and the evidence of its faults."""
    given = ("--system", str(system), "--env", env, "--system-option", f"habit={habit}")
    run = WholeRun(folder, *given, "--seed", "1", "--rate", "30", *words)
    output = run.end()
    assert (run.directory / "results.json").is_file(), output
    events = map(json.loads, (run.directory / "faults.jsonl").read_text().splitlines())
    return run.results(), [event.get("observed") for event in events if "bit" in event]


def invalid(results):
    return {name for name, found in results["checkers"].items() if found["verdict"] == "invalid"}


def notes_with(folder, members="pass", more=""):
    """Write a system file whose class has further members, and return its path."""
    source = NOTES.read_text().replace("Path(__file__)", f"Path({str(NOTES)!r})")
    (path := folder / "variant.py").write_text(f"{source}\n    {members}\n\n\n{more}")
    return path
