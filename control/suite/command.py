"""Runs a command of labrys in a process of its own, so that nothing in it can end the suite."""

import os
import re
import signal
import subprocess
import sys
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from labrys.control.base.forking import end_with_parent
from labrys.control.base.interruption import Interruption
from labrys.control.report.labels import one_line
from labrys.control.spec.project import secret_options
from labrys.control.suite.night import POLL_S


class Output(NamedTuple):
    """What a command has printed."""

    json: str
    complaint: str
    """Its last message about itself, which explains why there is no result."""


def run_labrys(command: str, words: list[str], interruption: Interruption) -> Output:
    """Run a command with `--json` to its end, and pass on requests to stop."""
    try:
        out, err = _output(
            [sys.executable, "-P", "-m", "labrys", command, "--json", *words], interruption
        )
    except OSError as error:
        return Output("", f"cannot start labrys {command}: {error.strerror}")
    said = re.findall(rf"^labrys: (?!{command} |seed )(.*)", err, re.MULTILINE)
    return Output(out, one_line(said[-1]) if said else "it ended without a result")


def _output(words: list[str], interruption: Interruption) -> tuple[str, str]:
    """Run a command to its end, and pass on requests to stop."""
    with subprocess.Popen(
        words,
        env=os.environ | secret_options.typed,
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
