"""Calls git in a user's checkout."""

import os
import subprocess
from pathlib import Path
from typing import Final

_TIMEOUT_S: Final = 10.0
FAILED: Final = (OSError, subprocess.SubprocessError)
"""What `call` raises without git, without a commit, or in another user's checkout."""


def call(top: Path, *words: str, given: bytes = b"") -> str:
    """Return the output of a git command that reads `given`. Raises one of FAILED."""
    return subprocess.run(
        ["git", "--no-optional-locks", "--literal-pathspecs", *words],
        cwd=top,
        # In a hook or in `git bisect run` these name another repository.
        env={name: os.environ[name] for name in os.environ.keys() - {"GIT_DIR", "GIT_INDEX_FILE"}},
        input=given,
        capture_output=True,
        timeout=_TIMEOUT_S,
        check=True,
    ).stdout.decode(errors="replace")


def tracks(top: Path, path: Path) -> bool:
    """Whether a checkout tracks this file, or a file in this folder."""
    try:
        return bool(call(top, "ls-files", "--", str(path)))
    except FAILED:
        return False


def has_content(top: Path, content: bytes) -> bool:
    """Whether the user's own history has a version of any file with this content.

    Other branches and tags may have been fetched from anybody.
    """
    own = ("--ignore-missing", "HEAD", "--branches", "refs/remotes/origin/HEAD")
    try:
        blob = call(top, "hash-object", "--stdin", given=content).strip()
        call(top, "cat-file", "-e", blob)  # This is much faster than the search.
        return bool(call(top, "log", "-1", "-m", "--format=%H", f"--find-object={blob}", *own))
    except FAILED:
        return False
