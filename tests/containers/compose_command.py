"""The Compose that the tests use: version 2, which `make tools` installs by running this file."""

import os
import sys
from pathlib import Path

from tests import needs

from labrys.control.environments.docker.containers import compose
from labrys.control.errors import MachineError
from labrys.control.systems.install import packages

_PACKAGE = "docker-compose=2.40.1"
_LINK = Path(sys.prefix, "compose", "docker-compose")


def put_on_path() -> None:
    """Let labrys find the installed Compose before an older one, here and in what is started."""
    os.environ.setdefault("BUILDX_CONFIG", str(_LINK.with_name("buildx")))  # not in ~/.docker
    if _LINK.exists():
        os.environ["PATH"] = f"{_LINK.parent}{os.pathsep}{os.environ['PATH']}"


def needed() -> list[str]:
    """Return the command of Compose. Without it a test is skipped, except in CI, where it fails."""
    needs.require("compose")
    return [*(compose.command() or ())]


def _install() -> None:
    put_on_path()
    if needs.obstacle("compose"):
        folder = packages.conda(_PACKAGE, "or install the plugin `docker compose`")
        _LINK.parent.mkdir(exist_ok=True)
        _LINK.unlink(missing_ok=True)
        _LINK.symlink_to(folder / "bin" / _LINK.name)


if __name__ == "__main__":
    try:
        _install()
    except MachineError as error:
        print(f"make: no Compose v2 for the tests of compose files: {error}", file=sys.stderr)
