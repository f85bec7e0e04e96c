"""Runs labrys in the folder of a project."""

import math
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from benchmarks._measuring.running import json_lines, run_until


class Printed(NamedTuple):
    """The JSON lines of a command, and its CPU time."""

    lines: list[dict[str, Any]]
    cpu_s: float


def labrys(
    folder: Path,
    words: Sequence[str],
    budget_s: float = math.inf,
    watch: Callable[[str, float], None] = lambda printed, cpu_s: None,
) -> Printed:
    """Run a command with `--json`, and interrupt it after this much CPU time."""

    def is_over(printed: str, cpu_s: float) -> bool:
        watch(printed, cpu_s)
        return cpu_s >= budget_s

    command = ["env", "-C", str(folder), sys.executable, "-P", "-m", "labrys", *words, "--json"]
    ended = run_until(is_over, command, folder)
    if not (lines := json_lines(ended.printed)) and not ended.was_stopped:
        sys.exit(f"labrys {' '.join(words)}: {ended.errors.strip()}")
    return Printed(lines, ended.cpu_s)
