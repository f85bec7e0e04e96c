"""Runs the user programs in `programs/`. To confirm those of a release, use its Python:

    RELEASE/.venv/bin/python tests/released/whole_programs.py COMMIT

Each folder holds programs that follow the manual of its release. `cases.txt` lists the commands.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

PROGRAMS = Path(__file__).resolve().with_name("programs")
SHARED = ("service.py", "app_service.py", "app_base.py")
ABBREVIATIONS = {
    r"APP (\w+)": r"labrys test --system ./\1.py --env sim --seed 1 --time-limit 1 --rate 30",
    r"HUNT (\w+)": r"labrys hunt --system ./\1.py --seed 1 --jobs 1 --rate 10",
    "DB ": "labrys test --system ./db.py --env sim --nodes 1 --seed 1 --time-limit 2 --rate 30 "
    "--concurrency 2 --system-option habit=",
    "KILLS": "--faults kill --fault-interval 0.5 --time-limit 3",
}
EXECUTABLES = {
    "labrys": [str(Path(sys.executable).with_name("labrys"))],
    "pytest": [sys.executable, "-m", "pytest"],
    "python": [sys.executable],
}


class Case(NamedTuple):
    release: str
    name: str
    exit_code: str
    checker: str
    command: str


CASES = [
    Case(*line.split(maxsplit=4))
    for line in (PROGRAMS / "cases.txt").read_text().splitlines()
    if line and not line.startswith("#")
]


def copy_programs(release, folder):
    shutil.copytree(PROGRAMS / release, folder, dirs_exist_ok=True)
    for name in SHARED:
        shutil.copy(PROGRAMS / name, folder)


def run(command, folder):
    """Run a command as `cases.txt` writes it. Return its exit code and its output."""
    for short, long in ABBREVIATIONS.items():
        command = re.sub(short, long, command)
    code, output = 0, ""
    for steps in command.split(" ; "):
        for step in steps.split(" && "):
            done = run_step(shlex.split(step), folder)
            code, output = done.returncode, output + done.stdout + done.stderr
            if code:
                break
    return code, output


def run_step(words, folder):
    variables = {"XDG_STATE_HOME": str(Path(folder, "state"))}
    while "=" in words[0]:
        name, _, value = words.pop(0).partition("=")
        variables[name] = value
    return subprocess.run(
        [*EXECUTABLES[words[0]], *words[1:]],
        cwd=folder,
        env=os.environ | variables,
        capture_output=True,
        text=True,
        check=False,
    )


def check(case, folder):
    """Assert that a case ends as listed."""
    copy_programs(case.release, folder)
    code, output = run(case.command, folder)
    assert code == int(case.exit_code), output
    if case.checker != "-":
        (path,) = Path(folder).glob("runs/*/2*/results.json")
        results = json.loads(path.read_text())
        assert results["checkers"][case.checker]["verdict"] == results["verdict"] != "valid", output


if __name__ == "__main__":
    for case in (case for case in CASES if case.release == sys.argv[1]):
        with tempfile.TemporaryDirectory() as folder:
            check(case, folder)
        print(f"{case.name}: exit {case.exit_code}, as listed")
