"""`docs/tutorial.md`: plays the commands that stand in it and puts their output under them.

`python -m docs.tutorial` does it in an empty directory. A block of the kind `console` holds lines
that begin with `$ `, each with the output of its command below it; everything else is prose and
stays. Only simulated runs are played there, so a second time brings the same, but for the times of
day and of the machine.
"""

import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

PAGE = Path(__file__).parent / "tutorial.md"
HOME: Final = "/home/you/labrys"
"""How the directory is called in the page."""
_BLOCK: Final = re.compile(r"(?<=^```console\n).*?(?=^```$)", re.MULTILINE | re.DOTALL)
_HEARTBEAT: Final = re.compile(r"running +\d+ s, |progress: ")
"""The commands of the tutorial take long enough for such a line only on a busy machine."""


def main() -> None:
    """Write the page anew."""
    with a_directory() as place:
        PAGE.write_text(played(PAGE.read_text(), place, say=print))


@contextmanager
def a_directory() -> Iterator[Path]:
    """An empty directory, removed at the end."""
    with tempfile.TemporaryDirectory(prefix="labrys-tutorial-") as name:
        yield Path(name)


def played(text: str, place: Path, *, say: Callable[[str], None] = lambda line: None) -> str:
    """The page with the output that its commands have in `place`, one after the other.

    Raises RuntimeError for one that is not there, or ends as nothing of ours ends.
    """
    return _BLOCK.sub(lambda block: _played(block[0], place, say), text)


def _played(block: str, place: Path, say: Callable[[str], None]) -> str:
    lines = []
    for line in block.splitlines():
        if line.startswith("$ "):
            say(line)
            lines += [line, *_output(line.removeprefix("$ "), place)]
    return "".join(f"{line}\n" for line in lines)


def _output(command: str, place: Path) -> list[str]:
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ.get('PATH', '')}"
    # On a busy machine, shrinking would reach its default time limit and print something else.
    patient = command.replace("labrys shrink ", "labrys shrink --time 600 ")
    done = subprocess.run(
        ["bash", "-c", patient],
        cwd=place,
        env={**os.environ, "PATH": path, "PYTHONUNBUFFERED": "1"},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    if done.returncode not in (0, 1, 3):
        raise RuntimeError(f"{command}: exit {done.returncode}\n{done.stdout}")
    lines = done.stdout.replace(str(place), HOME).splitlines()
    return [line.rstrip() for line in lines if not _HEARTBEAT.match(line)]


def shape(text: str) -> list[str]:
    """The lines of a page without what differs from one time to the next."""
    text = re.sub(r"(Z-\d+)-\d+", r"\1", text)  # of a run that began in the same second as another
    return re.sub(r"\d+", "#", re.sub(r" +", " ", text)).splitlines()


if __name__ == "__main__":
    main()
