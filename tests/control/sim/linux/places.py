"""Runs cases on the host or under a guest, and collects what each one saw.

A program gets the names of its cases. It prints `> NAME` before each, `= VALUE` for each thing that
the case sees, and `<` after it. If it hangs, crashes or is refused, that is the outcome of the case
that it was in, and a new program gets the remaining ones.
"""

import os
import re
import select
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from tests.control.sim.programs.simulated_program import SimulatedProgram

from labrys.control.errors import LabrysError
from labrys.control.sim.native.process import NativeProcess
from labrys.control.sim.programs.machine import OwnMachine

PYTHON = Path(__file__).with_name("python")
_HOST_PATIENCE_S = 30
_GUEST_PATIENCE_S = 5
"""How long a program may print nothing; for a guest in simulated time."""
_STEP_S = 0.25
NOT_SIMULATED = re.compile(r"labrys: (unknown system call|.* is not simulated)")
"""What labrys logs when it fails a call that it does not know, and lets the program continue."""
_OWN_NETWORK = (
    *("unshare", "--map-root-user", "--net", "--ipc"),
    *("sh", "-c", 'PATH=$PATH:/usr/sbin:/sbin ip link set lo up && exec "$@"', "-"),
)

Lines = Iterator[str]
Place = Callable[[Sequence[str]], Lines]
"""Starts a program with these cases. Its last line begins with `!` and says why no more follow."""


@dataclass
class Outcome:
    """What became of one case."""

    seen: list[str] = field(default_factory=list)
    trouble: str = ""
    """Why it did not reach its end, or what labrys said that it cannot simulate."""


def outcomes(place: Place, cases: Sequence[str]) -> dict[str, Outcome]:
    """Return the outcome of each case."""
    found: dict[str, Outcome] = {}
    while left := [name for name in cases if name not in found]:
        with closing(place(left)) as lines:
            found |= _of_one_program(lines, left[-1])
    return found


def _of_one_program(lines: Lines, last: str) -> dict[str, Outcome]:
    found: dict[str, Outcome] = {}
    outcome, others = Outcome(), []
    for line in lines:
        if line.startswith("> "):
            outcome = found[line[2:]] = Outcome()
        elif line.startswith("= "):
            outcome.seen.append(line[2:])
        elif line.startswith("! ") or NOT_SIMULATED.search(line):
            outcome.trouble = outcome.trouble or line.removeprefix("! ")
        elif line != "<":
            others.append(line)
        elif last in found or outcome.trouble:  # an unknown call is named only once in a life
            break
    assert found, f"the program began no case: {outcome} {others}"
    return found


def on_host(argv: Sequence[str]) -> Lines:
    """Yield the lines of a program on this machine, in a folder of its own."""
    with (
        tempfile.TemporaryDirectory(prefix="labrys-linux-") as folder,
        subprocess.Popen(
            [*_own_network(), *argv],
            bufsize=0,
            cwd=folder,
            env={"PATH": os.defpath, "HOME": folder, "TMPDIR": folder, "TZ": "UTC"},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        ) as program,
    ):
        try:
            while select.select([program.stdout], [], [], _HOST_PATIENCE_S)[0]:
                if not (line := program.stdout.readline()):
                    yield "! ends the program"
                    return
                yield line.decode(errors="replace").rstrip("\n")
            yield "! hangs"
        finally:
            with suppress(ProcessLookupError):
                os.killpg(program.pid, signal.SIGKILL)


@cache
def _own_network() -> tuple[str, ...]:
    with suppress(FileNotFoundError):
        if subprocess.run([*_OWN_NETWORK, "true"], capture_output=True).returncode == 0:
            return _OWN_NETWORK
    return ()


def simulated(argv: Sequence[str], peer: Sequence[str], *, is_native: bool, seed: int) -> Lines:
    """Yield the lines of a program on n1, while `peer`, unless it is empty, runs on n2."""
    with SimulatedProgram(PYTHON, "", nodes=2, seed=seed) as nodes:
        if not is_native:
            nodes.env.begin([])
        machine, count, silent_s, trouble = nodes.machine(), 0, 0.0, ""
        if peer:
            _start(nodes.machine("n2"), peer, is_native=is_native)
            nodes.world.sleep(1)
        _start(machine, argv, is_native=is_native)
        while not trouble:
            try:
                nodes.world.sleep(_STEP_S)
            except LabrysError as error:
                trouble = " ".join(str(error).split())
            news = nodes.output()[count:]
            yield from news
            count += len(news)
            silent_s = 0 if news else silent_s + _STEP_S
            if machine.process is None:
                trouble = trouble or "ends the program"
            if silent_s > _GUEST_PATIENCE_S:
                trouble = trouble or "hangs"
        yield f"! {trouble}"


def _start(machine: OwnMachine, argv: Sequence[str], *, is_native: bool) -> None:
    if is_native:
        machine.start(argv, {}, NativeProcess)
    else:
        # The guest is the interpreter, and takes only the arguments.
        machine.start(argv[argv.index("-B") :], {})


def python(*args: str) -> list[str]:
    """Return the command that runs cases in Python."""
    return [sys.executable, "-S", "-B", str(PYTHON / "main.py"), *args]
