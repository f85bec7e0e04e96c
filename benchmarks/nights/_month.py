"""Plays thirty nights of the README's example with the suite and the job that labrys generates."""

import shlex
import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import yaml
from benchmarks.nights._commands import labrys
from benchmarks.nights._projects import Edits, edit

_NIGHTS: Final = 30
_SHRINK_S: Final = 20
_SERVICE: Final = "shop_service.py"
_HALF: Final = "    db.commit()  # BUG"
_START: Final = "        self.db.executescript(SCHEMA)\n"
_PURGE: Final = '        self.db.executescript("DELETE FROM cards WHERE balance = 0")\n'
_FIX_HALF: Final[Edits] = [(_SERVICE, _HALF, "    # BUG")]
_ADD_PURGE: Final[Edits] = [(_SERVICE, _START, _START + _PURGE)]
_FIX_PURGE: Final[Edits] = [(_SERVICE, _PURGE, "")]
_CHANGES: Final[dict[int, Edits]] = {
    1: _FIX_HALF,
    4: [(_SERVICE, "    # BUG", _HALF)],  # The first bug: a crash leaves half of a payment.
    8: [("shop.py", "class ShopClient", "# This comment moves the assertion.\nclass ShopClient")],
    11: _ADD_PURGE,  # The second bug: a restart deletes the cards that are used up.
    14: _FIX_PURGE,
    17: [(_SERVICE, "cards.db", "shop.sqlite"), (_SERVICE, "sleep(0.02)", "sleep(0.03)")],
    21: _ADD_PURGE,
    23: _FIX_PURGE,
    27: _FIX_HALF,
}
"""The edits before each night."""
_ACCEPTED_ON: Final = 6
"""Before this night, the names of last night's failures are listed as known bugs."""
_TESTED_ON: Final = 14
"""Before this night, last night's shrunk run is committed as a regression test."""
_RED: Final = (4, 5, 11, 12, 13, 21, 22)


def play(seconds: int) -> bool:
    """Give the runs of each night this time, and return whether exactly the right ones are red."""
    right, cpu_s = 0, 0.0
    with TemporaryDirectory(prefix="nights-") as name:
        project = Path(name)
        words, cached = _generated(project, seconds)
        summary: dict[str, Any] = {}
        for night in range(1, _NIGHTS + 1):
            edit(project, _CHANGES.get(night, []))
            if night == _ACCEPTED_ON:
                names = [name for bug in summary["bugs"] for name in bug["names"]]
                _write_settings(project, known_bugs=names)
            if night == _TESTED_ON:
                _commit_regression_tests(project)
            _keep_only(project, cached)
            printed = labrys(project, [*words, str(night)])
            summary, cpu_s = printed.lines[-1], cpu_s + printed.cpu_s
            is_right = summary["exit"] == (1 if night in _RED else 0)
            right += is_right
            tests = [run["cell"] for run in printed.lines[:-1] if run["causes"]]
            line = f"night {night:2}  {summary['verdict']:<8}{printed.cpu_s:5.1f} CPU s"
            print(f"{line}  {', '.join(dict.fromkeys(tests))}{'' if is_right else '  WRONG'}")
            for bug in summary["bugs"]:
                print(f"  {bug['name']}{' (new)' * bool(bug['is_new'])}: {bug['sentence']}")
    print(f"{right} of {_NIGHTS} nights have the right verdict; {cpu_s:.0f} CPU s")
    return right == _NIGHTS


def _generated(project: Path, seconds: int) -> tuple[list[str], list[str]]:
    """Generate the project. Returns the job's command without its seed, and what the job caches."""
    _write_settings(project)
    for words in (["--app"], ["--ci", "github"]):
        command = [sys.executable, "-P", "-m", "labrys", "new", "shop", *words]
        subprocess.run(command, cwd=project, check=True, capture_output=True)
    workflow = yaml.safe_load((project / ".github/workflows/labrys.yaml").read_text())
    steps = workflow["jobs"]["labrys"]["steps"]
    (run,) = (step["run"] for step in steps if step.get("run", "").startswith("labrys suite"))
    (cache,) = (step for step in steps if step.get("uses", "").startswith("actions/cache/save"))
    _, *words, _ = shlex.split(run)
    words[words.index("--time-budget") + 1] = f"{seconds + _SHRINK_S}s"
    words[words.index("--shrink") + 1] = f"{_SHRINK_S}s"
    return words, cache["with"]["path"].split()


def _write_settings(project: Path, **more: Any) -> None:
    (project / "labrys.yaml").write_text(yaml.safe_dump({"env": "sim", "time_limit": 10, **more}))


def _commit_regression_tests(project: Path) -> None:
    (project / "regressions").mkdir()
    for number, test in enumerate(sorted(project.glob("runs/*/*Z-*/shrunk.yaml")), start=1):
        shutil.copy(test, project / "regressions" / f"bug-{number}.yaml")


def _keep_only(project: Path, cached: list[str]) -> None:
    """Delete the runs, except for the files that the job's cache restores."""
    kept = {file: file.read_bytes() for pattern in cached for file in project.glob(pattern)}
    shutil.rmtree(project / "runs", ignore_errors=True)
    for file, content in kept.items():
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content)
