"""Measures how long a hunt takes to its finding, to the cause and to a regression test file.

    python -m benchmarks.applications.causes --before 78785fe6
    python -m benchmarks.applications.causes django

Each application gets one bug, in a temporary copy. All figures are CPU seconds of all processes,
after a short test has filled the caches of labrys. The first three count from the start of the
hunt. If a hunt writes no file, `labrys shrink` has to. The last figure is the test's cost after
the fix. The shop of the README comes with its bug and is not fixed, so its test has to fail.
"""

import json
import math
import shutil
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, NamedTuple

from benchmarks._measuring import page
from benchmarks._measuring.command_line import first_seeds, run_main
from benchmarks._measuring.rig import Labrys
from benchmarks._measuring.running import json_lines, run_until
from benchmarks.applications._command_line import BOOKING, PROGRAMS, installed, parsed


class Bug(NamedTuple):
    """An application, and the text that differs between its broken and its fixed version."""

    folder: Path | None
    """None for the shop that `labrys new` writes."""
    words: Sequence[str]
    file: str
    fixed: str
    broken: str


_BUGS: Final = {
    "shop": Bug(None, ["--system=./shop.py"], "shop_service.py", "", ""),
    "django": Bug(
        PROGRAMS,
        ["--system=./django_accounts.py"],
        "django_views.py",
        "    return JsonResponse([group.name for group in groups], safe=False)\n",
        # Without a transaction, a user can be left without a group, which is then listed as null.
        "    names = User.objects.filter(username=name).values_list('groups__name', flat=True)\n"
        "    return JsonResponse([*names], safe=False)\n"
        "user._non_atomic_requests = {'default'}\n",
    ),
    "celery": Bug(
        PROGRAMS,
        ["--system=./celery_jobs.py", "--no-invariants"],  # or a crash of Celery would come first
        "celery_service.py",
        "if not (done or is_recent):",
        "if False:",
    ),
    "compose": Bug(
        BOOKING,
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
    """When a seed of a hunt had the verdict invalid."""
    cause_s: float
    """When it printed the cause. An earlier version does so only at its end."""


def _labrys(rig: Labrys, project: Path, words: Sequence[str], budget_s: float) -> Ran:
    found_s = cause_s = math.inf

    def is_over(printed: str, cpu_s: float) -> bool:
        nonlocal found_s, cause_s
        if cpu_s < found_s and _has_invalid_run(project):
            found_s = cpu_s
        if "\n  cause  " in Path(folder, "errors").read_text():
            cause_s = min(cause_s, cpu_s)
        return cpu_s >= budget_s

    command = ["env", "-C", str(project), str(rig.python), "-P", "-m", "labrys", *words, "--json"]
    with TemporaryDirectory(prefix="causes-") as folder:
        ended = run_until(is_over, command, Path(folder))
    if not (lines := json_lines(ended.printed)):
        sys.exit(f"labrys {' '.join(words)}: {ended.errors.strip()}")
    return Ran(lines, ended.cpu_s, min(found_s, ended.cpu_s), min(cause_s, ended.cpu_s))


def _has_invalid_run(project: Path) -> bool:
    with suppress(FileNotFoundError):  # A hunt removes the runs that pass.
        results = project.glob("runs/*/[0-9]*/results.json")
        return any(json.loads(each.read_text())["verdict"] == "invalid" for each in results)
    return False


def measure(rig: Labrys, name: str, seed: int, budget_s: float) -> str:
    """Hunt the bug of an application, get its test, fix it, and print what each step has cost.

    Returns the row of the manual's table.
    """
    bug = _BUGS[name]
    with TemporaryDirectory(prefix="causes-") as folder:
        project = Path(folder)
        if bug.folder is None:
            new = [str(rig.python), "-P", "-m", "labrys", "new", "shop", "--app"]
            subprocess.run(new, cwd=project, check=True, capture_output=True)
        else:
            project = shutil.copytree(bug.folder, project / "project")
        file, text = project / bug.file, (project / bug.file).read_text()
        file.write_text(text.replace(bug.fixed, bug.broken))
        for stack in project.glob("compose.yaml"):  # The official image declares a volume too.
            stack.write_text(stack.read_text().replace("  db:\n", "  db:\n    volumes: [/tmp]\n"))
        short = ["--env=sim", "--native", "--time-limit=1", "--rate=20", "--seed=1"]
        _labrys(rig, project, ["test", *bug.words, *short], math.inf)
        shutil.rmtree(project / "runs")
        hunt = _labrys(rig, project, ["hunt", *bug.words, f"--seed={seed}", "--jobs=1"], budget_s)
        if not hunt.lines[-1]["groups"]:
            print(f"{name:<10}{rig.name:<10}{seed:5}  not found in {hunt.cpu_s:.0f} CPU s")
            return page.row(f"`{name}`", seed, "not found", *[""] * 5)
        made, file_s = hunt.lines[-1].get("findings", [{}])[0].get("test"), hunt.cpu_s
        if not (made and made["path"]):
            shrunk = _labrys(
                rig, project, ["shrink", "latest", "--jobs=1", "--time=3600"], budget_s
            )
            made = {"path": shrunk.lines[-1]["spec"], "size": shrunk.lines[-1]["after"]}
            file_s += shrunk.cpu_s
        file.write_text(text.replace(bug.broken, bug.fixed))
        # An error page in its comments makes the file of an earlier version unreadable.
        spec = Path(made["path"])
        spec.write_text("".join(spec.read_text().rpartition("\nname:")[1:]))
        test = _labrys(rig, project, ["test", str(spec)], math.inf)
    size, group = made["size"], hunt.lines[-1]["groups"][0]
    print(
        f"{name:<10}{rig.name:<10}{seed:5}{hunt.found_s:9.1f}{hunt.cause_s:7.1f}"
        f"{file_s:7.1f}{size['faults']:8}{size['operations']:12}{test.cpu_s:6.0f}  "
        f"{test.lines[-1]['verdict']}\n  {group['name']}: {group['smallest']['why']}"
    )
    times = (f"{cpu_s:.0f}" for cpu_s in (hunt.found_s, hunt.cause_s, file_s))
    after = f"{test.cpu_s:.0f}, {test.lines[-1]['verdict']}"
    return page.row(f"`{name}`", seed, *times, size["faults"], size["operations"], after)


def main(arguments: Sequence[str]) -> int:
    """Print a line and a headline for each application and each labrys."""
    options = parsed(arguments, "benchmarks.applications.causes", __doc__, _BUGS, 600)
    columns = "Finding", "Cause", "Test file", "Its faults", "Its operations", "After the fix"
    table = [page.heading("Application", "First seed", *columns)]
    with installed(options) as compared:
        print("name      labrys     from  finding  cause   file  faults  operations  test")
        for name in options.names:
            for seed in first_seeds(options):
                table += (measure(rig, name, seed, options.cpu_seconds) for rig in compared)
    if options.write:
        page.write("After a finding", table, "benchmarks.applications.causes", arguments)
    return 0


if __name__ == "__main__":
    run_main(main)
