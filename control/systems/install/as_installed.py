"""Systems from Debian packages that run as if the packages were installed, though nothing is.

The packages and all that they need are unpacked into a folder. Each process gets a mount namespace
in which this folder lies over `/usr` and under `/etc`, so its programs find their files where they
expect them. That needs no root, but nodes that share the files of this machine, so netns or the
simulation.
"""

import gzip
import re
import shlex
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import ClassVar, Final

from labrys.control.environments.backends import backend_of
from labrys.control.environments.view.folders import Folders
from labrys.control.errors import MachineError
from labrys.control.systems.install import packages
from labrys.control.systems.install.packaged import SHARES_FILES
from labrys.control.systems.process_system import Option, ProcessSystem

_LAY_OVER: Final = Path(__file__).with_name("lay_over.py")
_NOBODY: Final = 65534
"""The one user besides root whose name every machine knows; some programs look theirs up."""


class AsInstalled(ProcessSystem):
    """A cluster that runs Debian packages as if they were installed, in netns or the simulator."""

    packages: ClassVar[Sequence[str]]
    """The packages, without their dependencies."""
    only_env = SHARES_FILES
    _is_simulated_too = True
    runs_as_root: ClassVar[bool] = True
    """Whether the program can run as root. If not, it sees the same user under another id."""

    @classmethod
    def fetch(cls, env: str, options: Mapping[str, Option]) -> None:
        """Download the packages. Raises MachineError."""
        cls.fetched()

    @classmethod
    def fetched(cls) -> Path:
        """Return the folder with the packages."""
        hint = f"{cls.__name__} needs a machine that can download Debian packages"
        return packages.debian(cls.packages, hint, with_dependencies=True)

    @classmethod
    def _release_of(cls, package: str) -> tuple[int, int]:
        """Return the first two numbers of the version of a package. Raises MachineError."""
        changes = cls.fetched() / "usr/share/doc" / package / "changelog.Debian.gz"
        try:
            with gzip.open(changes) as lines:
                found = re.search(rb"\((?:\d+:)?(\d+)\.(\d+)", lines.readline())
        except OSError:
            found = None
        if found is None:
            raise MachineError(f"cannot determine the version of {package} from {changes}")
        return int(found[1]), int(found[2])

    def as_installed(self, node: str, command: Sequence[str]) -> list[str]:
        """Return the command that runs `command` on `node` as if the packages were installed."""
        home = ["env", f"HOME={self.home(node)}"]
        # The mounts are made around the simulated kernel, on which nobody is root.
        if backend_of(self.env.name).is_simulated:
            return [*home, *command]
        user = [] if self.runs_as_root else ["unshare", "--user", f"--map-user={_NOBODY}"]
        return [*self._laid_over(), *user, *home, *command]

    def _labrys_folders(self) -> Folders:
        laid_over = Path("/usr"), Path("/etc"), self.fetched()
        return super()._labrys_folders()._replace(read_only=laid_over)

    def _laid_over(self) -> tuple[str, ...]:
        lay_over = shlex.join([sys.executable, "-I", "-S", str(_LAY_OVER), str(self.fetched())])
        return ("unshare", "--mount", "/bin/sh", "-c", f'{lay_over} && exec "$@"', "sh")

    def _around_simulation(self) -> tuple[str, ...]:
        return self._laid_over() if backend_of(self.env.name).is_simulated else ()
