"""Turns a start command into what the native kernel runs."""

import os
import re
import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from labrys.control.environments.scripts import search_path
from labrys.control.environments.view.view import View

_USUAL_PATH: Final = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_NAME: Final = re.compile(r"(?<![\w/.+-])\w[\w.+-]*(?![\w/.+=-])")
"""A word, also within a script, that could name a program on PATH."""
_SCRIPT_TOOLS: Final = re.compile(
    r"(ba|da|a|k|z)?sh|busybox|coreutils|env|nice|ionice|nohup|setsid|stdbuf|taskset|timeout|flock"
    r"|gosu|su-exec|setpriv|tini|dumb-init"
    r"|prlimit|cat|chmod|chown|cp|ln|ls|mkdir|mktemp|mv|rm|rmdir|touch|sync|find|xargs|tar|gzip"
    r"|basename|dirname|pwd|readlink|realpath|stat|which.*|[gm]?awk|[ef]?grep|sed|cut|head|tail"
    r"|sort|tee|tr|wc|seq|expr|echo|printf|test|\[|true|false|sleep|date|getconf|getent|getopt"
    r"|hostname|id|nproc|uname|whoami"
)


def by_shell(argv: Sequence[str]) -> list[str]:
    """Return the command that starts a program as on a real node, where a shell looks for it."""
    return ["/bin/sh", "-c", 'exec "$@"', "sh", *argv]


def is_script_tool(path: str) -> bool:
    """Whether a program is a shell, or what a start script uses on its way to the real program."""
    return _SCRIPT_TOOLS.fullmatch(os.path.basename(path)) is not None


def path_for(argv: Sequence[str]) -> str:
    """Return a PATH on which the programs that a command names are those that labrys would find.

    It has no other folder of labrys' own PATH, which would make a run depend on the user's shell.
    """
    found = ((name, shutil.which(name, path=search_path())) for name in _names(argv))
    unusual = {
        os.path.dirname(path)
        for name, path in found
        if path is not None and path != shutil.which(name, path=_USUAL_PATH)
    }
    folders = [folder for folder in search_path().split(":") if folder.rstrip("/") in unusual]
    return ":".join([*dict.fromkeys(folders), _USUAL_PATH])


def start_problem(program: str, home: Path, inside: str, view: View) -> str | None:
    """Return why a program cannot be started, or None. Processes see `home` at `inside`."""
    if "/" not in program:
        folders = (view.path(folder) for folder in search_path().split(":"))
        is_found = any(shutil.which(folder / program) for folder in folders)
        return None if is_found else f"there is no program {program}"
    path = Path(inside, program)
    if path.is_relative_to(inside):
        path = home / path.relative_to(inside)
    elif path.is_relative_to(Path(inside).parent):
        return None  # only the process has what is mounted there
    else:
        path = view.path(path)
    if not path.exists():  # a link may lead to such a place
        return None if path.is_symlink() else f"there is no program {program}"
    if path.is_dir() or not os.access(path, os.X_OK):
        return f"{program} is not executable; run chmod +x on it"
    return None


def _names(argv: Sequence[str]) -> set[str]:
    return {name for word in argv for name in _NAME.findall(word)}
