"""OpenSSH's server for the tests, which `make tools` provides by running this file.

Installing the package would start a daemon, so it is only unpacked into the cache of labrys.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path

from labrys.control.environments.scripts import search_path
from labrys.control.errors import MachineError
from labrys.control.systems.install import packages

_LINK = Path(__file__).parents[1] / ".venv" / "openssh"
_HELPERS = {"SshdSessionPath": "sshd-session", "SshdAuthPath": "sshd-auth"}
"""Newer releases consist of several programs."""
# As root, sshd needs its own user and folder, and would read root's real home.
_PRIVATELY = 'mount --bind "$0" /etc/passwd && mount -t tmpfs -o mode=755 none /run'


def obstacle() -> str | None:
    """Return why the tests cannot start a server and log in, or None."""
    if _program() is None or shutil.which("ssh") is None:
        return "there is no OpenSSH server and client; `make tools` installs them"
    if os.geteuid() == 0 and subprocess.run(["unshare", "-m", "true"], check=False).returncode:
        return "as root, the tests start sshd only in a mount namespace"
    return None


def command(folder: Path) -> list[str]:
    """Return the command of a server whose sessions have `folder` as their home."""
    words = _program()
    assert words is not None, "mark the test with needs='sshd'"
    if os.geteuid() != 0:
        return [*words, f"-oSetEnv=HOME={folder}", "-oPermitUserRC=no"]
    passwd = folder / "passwd"
    passwd.write_text(f"root:*:0:0::{folder}:/bin/sh\nsshd:*:101:65534::/run/sshd:/bin/false\n")
    script = f'{_PRIVATELY} && mkdir -m 755 /run/sshd && exec "$@"'
    return ["unshare", "--mount", "/bin/sh", "-c", script, str(passwd), *words]


def _program() -> list[str] | None:
    if installed := shutil.which("sshd", path=search_path()):
        return [installed]
    usr = _LINK.resolve() / "usr"
    if not (usr / "sbin" / "sshd").exists():
        return None
    libraries = ":".join(map(str, usr.glob("lib/*-linux-*")))
    helpers = {option: usr / "lib" / "openssh" / name for option, name in _HELPERS.items()}
    options = [f"-o{option}={path}" for option, path in helpers.items() if path.exists()]
    return ["env", f"LD_LIBRARY_PATH={libraries}", str(usr / "sbin" / "sshd"), *options]


if __name__ == "__main__" and _program() is None:
    try:
        unpacked = packages.debian(["openssh-server"], "or install it", with_dependencies=True)
        _LINK.unlink(missing_ok=True)
        _LINK.symlink_to(unpacked)
    except MachineError as error:
        print(f"make: no sshd for the tests of SSH: {error}", file=sys.stderr)
