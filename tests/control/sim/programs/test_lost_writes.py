"""Whole runs of a small store that loses writes, and of its correct twin."""

from pathlib import Path

import pytest
from tests.whole_runs import WholeRun

SYSTEM = Path(__file__).parents[1] / "events/notes_system.py"


@pytest.mark.parametrize(
    ("mode", "options", "verdict"),
    [
        ("right", "{}", "valid"),
        ("no-folder-flush", "{names: posix}", "invalid"),
        pytest.param("right", "{names: posix}", "valid", marks=pytest.mark.nightly),
        pytest.param("answer-first", "{}", "invalid", marks=pytest.mark.nightly),
    ],
)
def test_power_failures_tell_a_store_that_saves_in_time(
    mode: str, options: str, verdict: str, tmp_path: Path
) -> None:
    run = WholeRun(
        tmp_path,
        *("--env", "sim", "--system", str(SYSTEM)),
        *("--system-option", f"mode={mode}", "--faults", f"{{power: {options}}}"),
        *("--workload", "read-write", "--option", "threads_per_key=1", "--concurrency", "4"),
        *("--rate", "300", "--op-timeout", "0.1", "--time-limit", "3", "--seed", "1"),
        *("--fault-interval", "0.1", "--fault-quiet", "0.3"),
    )
    said = run.end()
    assert run.results()["verdict"] == verdict, said
    is_posix = "names_a_journal_keeps" in (run.directory / "faults.jsonl").read_text()
    assert is_posix == ("posix" in options)


@pytest.mark.parametrize(
    ("option", "verdict"),
    [
        ("", "valid"),
        ("flush_set_up: false, expire_s: 0.15", "valid"),
        pytest.param("flush_set_up: false", "invalid", marks=pytest.mark.nightly),
        pytest.param("flush_set_up: false, expire_s: 0.3", "invalid", marks=pytest.mark.nightly),
    ],
)
def test_the_files_of_the_set_up_are_durable_as_on_real_nodes(
    option: str, verdict: str, tmp_path: Path
) -> None:
    power = f"[{{at_s: 0.2, hold_s: 0.1, kind: power, options: {{unsynced: [lose], {option}}}}}]"
    run = WholeRun(
        tmp_path,
        *("--env", "sim", "--system", str(SYSTEM), "--system-option", "mode=unflushed-settings"),
        *("--fault-plan", power, "--rate", "50", "--time-limit", "1", "--seed", "1"),
        # Probing for long texts would let the files age by 0.3 s before the test begins.
        *("--option", "texts=false"),
    )
    said = run.end()
    assert run.results()["checkers"]["logs"]["verdict"] == verdict, said
