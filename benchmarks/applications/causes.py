"""Measures what follows a finding in an application: its cause, shrinking and a regression test.

    python -m benchmarks.applications.causes --before 78785fe6
    python -m benchmarks.applications.causes django

Each application gets one bug, in a temporary copy. The regression test runs after the fix. All
figures are CPU seconds of all processes, after a short test has filled the caches of labrys.
"""

import argparse
import math
import re
import shutil
import sys
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, NamedTuple

from benchmarks._measuring.command_line import add_seed_options, first_seeds, positive, run_main
from benchmarks._measuring.rig import Labrys, rigs
from benchmarks._measuring.running import json_lines, run_until
from benchmarks.applications.__main__ import _BOOKING, _PROGRAMS, _stand_in_images

_ANNOUNCED: Final = re.compile(r"^(seed \d+|first run, without faults)  INVALID  ", re.MULTILINE)


class Bug(NamedTuple):
    """An application, and the text that differs between its broken and its fixed version."""

    folder: Path
    words: Sequence[str]
    file: str
    fixed: str
    broken: str


_BUGS: Final = {
    "django": Bug(
        _PROGRAMS,
        ["--system=./django_accounts.py"],
        "django_views.py",
        "    return JsonResponse([group.name for group in groups], safe=False)\n",
        # Without a transaction, a user can be left without a group, which is then listed as null.
        "    names = User.objects.filter(username=name).values_list('groups__name', flat=True)\n"
        "    return JsonResponse([*names], safe=False)\n"
        "user._non_atomic_requests = {'default'}\n",
    ),
    "celery": Bug(
        _PROGRAMS,
        ["--system=./celery_jobs.py"],
        "celery_service.py",
        "if not (done or is_recent):",
        "if False:",
    ),
    "compose": Bug(
        _BOOKING,
        ["--system=./shop.py", "--compose=compose.yaml"],
        "shop.py",
        '{"idempotent": True}',
        '{"idempotent": False}',
    ),
}


class Ran(NamedTuple):
    """One command."""

    lines: list[dict[str, Any]]
    cpu_s: float
    found_s: float
    """When a hunt announced its finding."""


def _labrys(rig: Labrys, project: Path, words: Sequence[str], budget_s: float) -> Ran:
    found_s = math.inf

    def is_over(printed: str, cpu_s: float) -> bool:
        nonlocal found_s
        if _ANNOUNCED.search(Path(folder, "errors").read_text()) or '"invalid"' in printed:
            found_s = min(found_s, cpu_s)
        return cpu_s >= budget_s

    command = ["env", "-C", str(project), str(rig.python), "-P", "-m", "labrys", *words, "--json"]
    with TemporaryDirectory(prefix="causes-") as folder:
        ended = run_until(is_over, command, Path(folder))
    if not (lines := json_lines(ended.printed)):
        sys.exit(f"labrys {' '.join(words)}: {ended.errors.strip()}")
    return Ran(lines, ended.cpu_s, min(found_s, ended.cpu_s))


def measure(rig: Labrys, name: str, seed: int, budget_s: float) -> None:
    """Hunt the bug of an application, shrink it, fix it, and print what each step has cost."""
    bug = _BUGS[name]
    with TemporaryDirectory(prefix="causes-") as folder:
        project = shutil.copytree(bug.folder, Path(folder, "project"))
        file, text = project / bug.file, (project / bug.file).read_text()
        file.write_text(text.replace(bug.fixed, bug.broken))
        short = ["--env=sim", "--native", "--time-limit=1", "--rate=20", "--seed=1"]
        _labrys(rig, project, ["test", *bug.words, *short], math.inf)
        hunt = _labrys(rig, project, ["hunt", *bug.words, f"--seed={seed}", "--jobs=1"], budget_s)
        if not hunt.lines[-1]["groups"]:
            print(f"{name:<10}{rig.name:<10}{seed:5}  not found in {hunt.cpu_s:.0f} CPU s")
            return
        shrunk = _labrys(rig, project, ["shrink", "latest", "--jobs=1", "--time=3600"], budget_s)
        file.write_text(text.replace(bug.broken, bug.fixed))
        test = _labrys(rig, project, ["test", shrunk.lines[-1]["spec"]], math.inf)
    size, group = shrunk.lines[-1]["after"], hunt.lines[-1]["groups"][0]
    print(
        f"{name:<10}{rig.name:<10}{seed:5}{hunt.found_s:9.0f}{hunt.cpu_s - hunt.found_s:7.0f}"
        f"{shrunk.cpu_s:8.0f}{size['faults']:8}{size['operations']:12}{test.cpu_s:12.0f}  "
        f"{test.lines[-1]['verdict']}\n  {group['name']}: {group['smallest']['why']}"
    )


def main(arguments: Sequence[str]) -> int:
    """Print a line and a headline for each application and each labrys."""
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.applications.causes",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("names", nargs="*", metavar="NAME", help=f"{', '.join(_BUGS)} (default: all)")
    add("--cpu-seconds", type=positive, default=400, metavar="S", help="for a hunt, or shrinking")
    add_seed_options(parser, 1)
    options = parser.parse_args(arguments)
    if unknown := {*options.names} - {*_BUGS}:
        parser.error(f"no such application: {', '.join(sorted(unknown))}")
    names = options.names or [*_BUGS]
    with TemporaryDirectory(prefix="causes-") as folder, ExitStack() as stack:
        compared = rigs(options.before, Path(folder))
        if "compose" in names:
            stack.enter_context(_stand_in_images(Path(folder)))
        print("name      labrys     from  finding  cause  shrink  faults  operations  regression")
        for name in names:
            for seed in first_seeds(options):
                for rig in compared:
                    measure(rig, name, seed, options.cpu_seconds)
    return 0


if __name__ == "__main__":
    run_main(main)
