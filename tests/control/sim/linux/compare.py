"""Holds a guest against Linux: `python -m tests.control.sim.linux.compare RUN [PATTERN [SEED]]`.

RUN is `python` (the cases in Python on the Python guest), `cpython` (the same on the native kernel)
or `c` (the cases in C on the native kernel). PATTERN is a regular expression for names of cases.
"""

import re
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from tests.control.sim.linux.places import (
    NOT_SIMULATED,
    PYTHON,
    Outcome,
    on_host,
    outcomes,
    python,
    simulated,
)

C = Path(__file__).with_name("c")
RUNS = ("python", "cpython", "c")
REMOTE = "@remote"
"""Ends the name of a case whose other socket is on another node. On the host it is not."""
_REFUSAL = re.compile(f"--env netns|{NOT_SIMULATED.pattern}")
_NO_REFUSAL = re.compile(r"ended by this machine|does not answer|compute")
"""A crash or a hang gets the same advice, but names nothing that the program has used."""


class Comparison(NamedTuple):
    """One case in both places."""

    linux: Outcome
    guest: Outcome

    @property
    def kind(self) -> str:
        """`same`, `refused` or `different`; `broken` if the case fails on Linux itself."""
        if self.linux.trouble or not self.linux.seen:
            return "broken"
        if self.guest == self.linux:
            return "same"
        trouble = self.guest.trouble
        is_refused = _REFUSAL.search(trouble) and not _NO_REFUSAL.search(trouble)
        return "refused" if is_refused else "different"

    @property
    def instead(self) -> str:
        """The values that only the guest sees, without the expressions that C prints with them."""
        return " | ".join(value.rpartition(": ")[2] for value in _unlike(self.guest, self.linux))

    def __str__(self) -> str:
        linux, guest = _unlike(self.linux, self.guest), _unlike(self.guest, self.linux)
        return f"{self.kind}\n    Linux: {' | '.join(linux)}\n    guest: {' | '.join(guest)}"


def _unlike(one: Outcome, other: Outcome) -> list[str]:
    values = [value for at, value in enumerate(one.seen) if other.seen[at : at + 1] != [value]]
    return [*values, f"!{one.trouble}"] if one.trouble else values


def cases_of(run: str) -> list[str]:
    """Return the names of all cases, as SUBJECT.FUNCTION."""
    if run == "c":
        return _names(sorted(C.glob("*.c")), r"^CASE\((\w+)\)")
    subjects = sorted(PYTHON.glob("*.py"))
    with_peer = _names(subjects, r"^@case\ndef (\w+)\(near, far\)")
    return _names(subjects, r"^@case\ndef (\w+)") + [name + REMOTE for name in with_peer]


def _names(files: Sequence[Path], pattern: str) -> list[str]:
    return [f"{f.stem}.{name}" for f in files for name in re.findall(pattern, f.read_text(), re.M)]


def build(folder: Path) -> Path:
    """Compile the cases in C."""
    program, whole = folder / "cases", folder / "cases.c"
    # One unit, because reading the headers takes most of the time.
    whole.write_text("".join(f'#include "{file}"\n' for file in sorted(C.glob("*.c"))))
    flags = ["-Wall", "-Wextra", "-Werror", "-pthread"]
    subprocess.run(["cc", *flags, "-o", program, whole], check=True)
    return program


def on_linux(cases: Sequence[str], program: Path | None) -> dict[str, Outcome]:
    """Return what cases see on the host; without a `program` they are in Python."""
    argv = python() if program is None else [str(program)]
    local = list(dict.fromkeys(name.removesuffix(REMOTE) for name in cases))
    found = outcomes(lambda left: on_host([*argv, *left]), local)
    return {name: found[name.removesuffix(REMOTE)] for name in cases}


def on_guest(run: str, cases: Sequence[str], program: Path | None, seed: int) -> dict[str, Outcome]:
    """Return what cases see in the simulation."""
    argv = python() if program is None else [str(program)]

    def among(names: Sequence[str], peer: Sequence[str]) -> dict[str, Outcome]:
        return outcomes(
            lambda left: simulated([*argv, *left], peer, is_native=run != "python", seed=seed),
            names,
        )

    remote = [name for name in cases if name.endswith(REMOTE)]
    local = [name for name in cases if name not in remote]
    return among(local, []) | among(remote, python("--peer"))


def main(run: str, pattern: str = "", seed: str = "1") -> None:
    """Print the cases that are not the same, and count all."""
    cases = [name for name in cases_of(run) if re.search(pattern, name)]
    with tempfile.TemporaryDirectory(prefix="labrys-linux-") as folder:
        program = build(Path(folder)) if run == "c" else None
        linux, guest = on_linux(cases, program), on_guest(run, cases, program, int(seed))
    compared = {name: Comparison(linux[name], guest[name]) for name in cases}
    for name, each in compared.items():
        if each.kind != "same":
            print(f"{name}: {each}")
    kinds = [each.kind for each in compared.values()]
    print(", ".join(f"{kinds.count(kind)} {kind}" for kind in sorted(set(kinds), reverse=True)))


if __name__ == "__main__":
    main(*sys.argv[1:])
