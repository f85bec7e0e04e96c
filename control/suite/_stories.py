"""`labrys suite --shrink`: a run of each bug is made small, so that the summary can tell it."""

import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers.verdict import Verdict
from labrys.control.forking import end_with_parent
from labrys.control.interruption import Interruption
from labrys.control.judging._failures.causes import stored_causes
from labrys.control.report.labels import one_line
from labrys.control.store.run_directory import REPORT
from labrys.control.suite._bugs import Bug, bugs_of
from labrys.control.suite.night import POLL_S
from labrys.control.suite.record import _replay_command
from labrys.control.suite.summary import Summary, _Shrunk

_NO_TIME: Final = "no time was left"


class _Answer(msgspec.Struct, frozen=True):
    """Of `labrys shrink --json`."""

    path: str
    story: list[str]


Shrink = Callable[[Path, str, float], _Answer | str]
"""Shrinks a run with a failure for so many seconds; returns the result, or why there is none."""


def with_stories(
    summary: Summary, folder: Path, shrink: Shrink, until_s: float, say: Callable[[str], None]
) -> Summary:
    """Return the summary with shrunk runs. The bugs share the time until `until_s`, monotonic."""
    due = [bug for bug in bugs_of(summary) if _can_be_shrunk(bug)]
    runs = list(summary.runs)
    for turn, bug in enumerate(due):
        seconds = (until_s - time.monotonic()) / (len(due) - turn)
        answer: _Answer | str = _NO_TIME
        if seconds > 0:
            say(f"shrinking  {bug.name} in {bug.shown.id}, for up to {seconds:.0f} s")
            answer = shrink(folder.resolve() / str(bug.shown.path), bug.name, seconds)
        place = summary.runs.index(bug.shown)
        run = runs[place]
        if isinstance(answer, str):
            runs[place] = msgspec.structs.replace(
                run, not_shrunk={**run.not_shrunk, bug.name: answer}
            )
        else:
            shrunk = {**run.shrunk, bug.name: _shrunk(answer, bug, folder)}
            runs[place] = msgspec.structs.replace(run, shrunk=shrunk)
    return msgspec.structs.replace(summary, runs=runs)


def _can_be_shrunk(bug: Bug) -> bool:
    is_stored = bool(bug.name) and bug.shown.path is not None
    return bug.verdict is Verdict.INVALID and is_stored and bug.shrunk is None


def _shrunk(answer: _Answer, bug: Bug, folder: Path) -> _Shrunk:
    run = Path(answer.path)
    path = os.path.relpath(run, folder.resolve())
    causes = stored_causes(run)  # a smaller test may name a vague failure more exactly
    return _Shrunk(
        path=path,
        report=f"{path}/{REPORT}" if (run / REPORT).exists() else None,
        sentence=causes.get(bug.name) or next(iter(causes.values()), None),
        replay=_replay_command(run, bug.shown.env),
        story=answer.story,
    )


def shrinker(runs_dir: Path, jobs: int, interruption: Interruption) -> Shrink:
    """Return `labrys shrink` in a process of its own, so that nothing in it can end the suite."""

    def shrink(run: Path, failure: str, seconds: float) -> _Answer | str:
        if interruption.count:
            return "interrupted"
        words = [sys.executable, "-P", "-m", "labrys", "shrink", str(run), "--json"]
        words += [f"--failure={failure}", f"--time={seconds}", f"--jobs={jobs}"]
        try:
            out, err = _output([*words, f"--runs-dir={runs_dir}"], interruption)
        except OSError as error:
            return f"cannot start labrys shrink: {error.strerror}"
        with suppress(msgspec.DecodeError):
            return msgspec.json.decode(out, type=_Answer)
        said = re.findall(r"^labrys: (?!shrink )(.*)", err, re.MULTILINE)
        return one_line(said[-1]) if said else "it ended without a result"

    return shrink


def _output(words: list[str], interruption: Interruption) -> tuple[str, str]:
    """Run a command to its end, and pass on requests to stop."""
    with subprocess.Popen(
        words,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        errors="replace",
        start_new_session=True,
        preexec_fn=partial(end_with_parent, signal.SIGTERM),
    ) as process:
        passed_on = 0
        while True:
            with suppress(subprocess.TimeoutExpired):
                return process.communicate(timeout=POLL_S)
            if interruption.count > passed_on:
                passed_on = interruption.count
                process.send_signal(signal.SIGINT)
