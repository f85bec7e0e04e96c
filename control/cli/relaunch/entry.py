"""The first process of the control container: it becomes the user, and starts the command.

    python3 -m labrys.control.cli.relaunch.entry TOKEN WORD ...

TOKEN is a file that the user's labrys has just created. Its owner is the user as the engine sees
them: root with Docker Desktop, and their own id with Colima. It is missing if the engine's machine
has other files at these paths.
"""

import os
import sys
from collections.abc import Sequence
from typing import Final

SOCKET: Final = "/var/run/docker.sock"
NOT_STARTED: Final = 125
"""The exit code of `docker run` if the container cannot start."""


def main(token: str, words: Sequence[str]) -> None:
    """Replace this process with labrys."""
    try:
        user = os.stat(token)
    except FileNotFoundError:
        sys.exit(NOT_STARTED)
    if user.st_uid != 0:
        with open("/etc/passwd", "a") as users:  # Some programs refuse a user without a name.
            users.write(f"labrys:x:{user.st_uid}:{user.st_gid}::{os.environ['HOME']}:/bin/sh\n")
        os.setgroups([os.stat(SOCKET).st_gid])
        os.setgid(user.st_gid)
        os.setuid(user.st_uid)
    os.execvp("labrys", ["labrys", *words])


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2:])
