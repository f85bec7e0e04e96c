"""Commits of a user's repository, each built in a git worktree of its own."""

import os
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final

from labrys.control.base.interruption import Interruption
from labrys.control.base.stored_file import is_locked
from labrys.control.base.temporary import temporary_folder
from labrys.control.errors import MachineError, UsageError
from labrys.control.experiments.bisection.build import run_build
from labrys.control.experiments.bisection.own_files import in_worktree, is_part_of
from labrys.control.experiments.bisection.revisions import ends
from labrys.control.spec.project.tested import checkout_around
from labrys.control.spec.spec import Spec
from labrys.control.store.provenance.record import BUILD

_WORKTREE: Final = re.compile(
    r"^worktree (.*/labrys-bisect-[0-9a-f]{8}[\w-]+\.tmp/[0-9a-f]{10,})$", re.MULTILINE
)
"""How git lists the worktree of any bisect: a commit in a `temporary_folder`."""
_SAID_AT_MOST: Final = 300  # characters of a failed program's output in a message


class Commits:
    """The commits from a good one to a bad one, along the first parents."""

    noun = "commit"
    sought = "first bad commit"

    def __init__(
        self,
        repository: Path,
        span: str,
        build: str | None,
        folder: Path,
        interruption: Interruption,
    ) -> None:
        """List them. Raises UsageError."""
        good, bad = ends(span, "--git REPOSITORY", "v1.2..main")
        self._repository = repository
        self._build = build
        self._folder = folder
        self._interruption = interruption
        self._in_commit = ExitStack()
        is_shallow = self._git("rev-parse", "--is-shallow-repository") == "true"
        try:
            first, last = (
                self._git("log", "-1", "--format=%H", "--end-of-options", end, "--")
                for end in (good, bad)
            )
            if first == last or self._git("rev-list", "-1", f"{last}..{first}"):
                raise UsageError(f"--git {repository} {span}: {bad} does not descend from {good}")
        except UsageError as error:
            if not is_shallow:
                raise
            raise UsageError(
                f"{error}; this clone is shallow, so get its history with git fetch --unshallow"
            ) from error
        later = self._git("rev-list", "--first-parent", "--reverse", f"{first}..{last}")
        length = len(self._git("rev-parse", "--short=10", first))
        self.names: Sequence[str] = [each[:length] for each in (first, *later.split())]

    def prepare(self, name: str, spec: Spec) -> Spec:
        """See `Revisions`. `LABRYS_BUILD` is always the same link, since the system's file may read
        it only once."""
        self._in_commit.close()
        place = self._folder / name
        if not place.exists():
            # Like a build: hooks and filters may take as long, and have children.
            add = ["git", "worktree", "add", "--quiet", "--detach", str(place), name]
            self._run("git worktree add", shlex.join(add), self._repository)
            if self._build is not None:
                self._run("--build", self._build, place)
        link = Path(os.environ[BUILD])
        link.unlink(missing_ok=True)
        link.symlink_to(place)
        top = checkout_around(self._repository.resolve())
        # A build may install the commit anywhere. Without one, only the worktree has it.
        if self._build is None and top is not None and is_part_of(spec, top):
            return self._in_commit.enter_context(in_worktree(spec, top, place.resolve()))
        return spec

    def remove(self) -> None:
        """Remove its worktrees, and those that a killed bisect left in this repository."""
        self._in_commit.close()
        with suppress(UsageError):  # the repository is gone
            for place in map(Path, _WORKTREE.findall(self._git("worktree", "list", "--porcelain"))):
                if place.parent == self._folder.resolve():
                    self._remove(place, place)
                elif _is_left(place.parent):
                    self._remove(place, place.parent)

    def _remove(self, worktree: Path, folder: Path) -> None:
        # The files first: git refuses a worktree that is only half there.
        shutil.rmtree(folder, ignore_errors=True)
        # Not `git worktree prune`, which also forgets those of the user on a disk that is away.
        with suppress(UsageError):  # another bisect was faster
            self._git("worktree", "remove", "--force", "--force", str(worktree))

    def _git(self, *words: str) -> str:
        try:
            done = subprocess.run(
                ["git", "-C", str(self._repository), *words],
                capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False,
            )  # fmt: skip
        except FileNotFoundError as error:
            raise MachineError("--git: `git` is not installed on this machine") from error
        if done.returncode:
            raise UsageError(f"--git {self._repository}: {_end_of(done.stderr)}")
        return done.stdout.strip()

    def _run(self, what: str, command: str, place: Path) -> None:
        log = self._folder / "log"
        log.touch()
        if code := run_build(command, place, log, self._interruption):
            said = _end_of(log.read_text(errors="replace"))
            raise MachineError(f"{what} ended with exit code {code}{said and ': '}{said}")


@contextmanager
def commits(
    repository: Path, span: str, build: str | None, interruption: Interruption
) -> Iterator[Commits]:
    """Yield the commits of GOOD..BAD; their worktrees end with the block. Raises UsageError."""
    with temporary_folder("bisect") as folder:
        found = Commits(repository, span, build, folder, interruption)
        found.remove()
        os.environ[BUILD] = str(folder / "build")
        try:
            yield found
        finally:
            found.remove()
            del os.environ[BUILD]


def _is_left(folder: Path) -> bool:
    """Whether the bisect that made this folder was this user's, and has ended."""
    try:
        return folder.stat().st_uid == os.getuid() and not is_locked(folder)
    except OSError as error:
        return isinstance(error, FileNotFoundError)  # `labrys heal` or a reboot has removed it


def _end_of(text: str) -> str:
    return " ".join(text.split())[-_SAID_AT_MOST:]
