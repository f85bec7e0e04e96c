"""Systems whose program comes from Debian packages or conda-forge, for nodes without network
access."""

import os
import shlex
import shutil
from collections.abc import Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import ClassVar

from labrys.control.environments.backends import NETNS, backend_of
from labrys.control.errors import MachineError, UsageError
from labrys.control.systems.install import packages
from labrys.control.systems.process_system import Option, ProcessSystem

SHARES_FILES = NETNS.env
"""The environment whose nodes can use the files and programs of this machine."""


class PackagedSystem(ProcessSystem):
    """A cluster that runs a program from Debian packages.

    In netns and in the simulator, labrys uses the program on PATH if there is one. Otherwise it
    downloads the packages once. The option `version` selects a conda-forge release instead.
    """

    program: ClassVar[str]
    """The name of the program on PATH."""
    packages: ClassVar[Sequence[str]]
    """The packages with the program, and with libraries that a node lacks."""
    with_dependencies: ClassVar[bool] = False
    """Whether to fetch all that `packages` depend on as well."""
    conda_package: ClassVar[str | None] = None
    """The conda-forge package whose releases the option `version` selects."""
    usual_release: ClassVar[str | None] = None
    """The default release, used if the program is neither on PATH nor in a Debian package."""
    program_dir: ClassVar[str] = "bin"
    """Its folder below a node's home. Some programs look for their files relative to their own
    path."""

    @classmethod
    def installed(cls) -> str | None:
        """Return the path of the program on this machine, or None."""
        return shutil.which(cls.program)

    @classmethod
    def fetch(cls, env: str, options: Mapping[str, Option]) -> None:
        """Download the release or the packages. Raises MachineError."""
        uses_installed = backend_of(env).shares_files and cls.installed() is not None
        if cls._labrys_release(env, options) is None and not uses_installed:
            cls._fetched()

    @classmethod
    def releases(cls) -> Sequence[str]:
        """Return the releases that conda-forge has."""
        return () if cls.conda_package is None else packages.conda_releases(cls.conda_package)

    @classmethod
    def _labrys_release(cls, env: str, options: Mapping[str, Option]) -> Path | None:
        """Return the program of the release that was chosen, or of the usual one; None without.

        It finds its libraries only where it is. Raises UsageError and MachineError.
        """
        version, otherwise = options.get("version"), cls._instead_of_version()
        if version is None and cls.installed() is None:
            version, otherwise = cls.usual_release, cls._to_install()
        if cls.conda_package is None or version is None:
            return None
        if not backend_of(env).shares_files:
            raise UsageError(
                f"--system-option version: choosing a version needs --env {SHARES_FILES}, not {env}"
            )
        release = packages.conda(f"{cls.conda_package}={version}", otherwise)
        return release / "bin" / cls.program

    @classmethod
    def _instead_of_version(cls) -> str:
        """Return what helps if the chosen release cannot be downloaded; empty if nothing does."""
        is_optional = cls.option_defaults.get("version") is None
        if packages.found_conda_tool():
            return (
                "try another version, or leave out the option `version`"
                if is_optional
                else "try another version"
            )
        has_other = bool(cls.packages or cls.installed())
        return "or leave out the option `version`" if is_optional and has_other else ""

    @classmethod
    def more_files(cls, folder: Path) -> Mapping[str, Path]:
        """Return extra files to upload from `folder`, keyed by their path in the node's home."""
        return {}

    @classmethod
    def _fetched(cls) -> Path:
        otherwise = cls._instead_of_packages()
        return packages.debian(cls.packages, otherwise, with_dependencies=cls.with_dependencies)

    @classmethod
    def _instead_of_packages(cls) -> str:
        return f"{cls._to_install()}, and use --env {SHARES_FILES}"

    @classmethod
    def _labrys_program_dir(cls) -> str:
        """Return `program_dir`, which may depend on the release of the packages."""
        return cls.program_dir

    @classmethod
    def _to_install(cls) -> str:
        return f"or install {cls.program} so that it is on PATH"

    def install(self, node: str) -> None:
        """Upload the program and its libraries to a node that cannot use this machine's files."""
        if backend_of(self.env.name).shares_files:
            return
        folder = self._fetched()
        files = {
            f"{self._labrys_program_dir()}/{self.program}": packages.programs(folder)[self.program]
        }
        files |= {f"lib/{name}": path for name, path in packages.libraries(folder).items()}
        files |= self.more_files(folder)
        self.upload(node, {name: path.read_bytes() for name, path in files.items()})
        self.run(node, f"chmod +x {self.home(node)}/{self._labrys_program_dir()}/*")
        self._assert_runs(node)

    def _assert_runs(self, node: str) -> None:
        """Raise MachineError if the program needs another library there, or a newer one."""
        *finding, program = self.words(node)
        script = f"{shlex.join([*finding, 'ldd', program])} 2>&1 | grep 'not found' || :"
        if lacks := self.run(node, script).splitlines():
            raise MachineError(
                f"{node}: {self.program} was taken from this machine's packages and does not run "
                f"on the node: {lacks[0].strip()}. Use nodes with the same operating system as "
                f"this machine, or --env {SHARES_FILES}"
            )

    def words(self, node: str) -> list[str]:
        """Return the command that starts the program on `node`, without arguments."""
        if not backend_of(self.env.name).shares_files:
            home = self.home(node)
            return [
                *_finding([f"{home}/lib"]),
                f"{home}/{self._labrys_program_dir()}/{self.program}",
            ]
        if release := self._labrys_release(self.env.name, self.options):
            return [str(release)]
        if own := self.installed():
            return [own]
        return [*self._words_from_packages]

    @cached_property
    def _words_from_packages(self) -> list[str]:
        """This searches the unpacked packages, which is too slow to repeat for each restart."""
        folder = self._fetched()
        places = {str(path.parent) for path in packages.libraries(folder).values()}
        return [*_finding(sorted(places)), str(packages.programs(folder)[self.program])]


def _finding(places: Sequence[str]) -> list[str]:
    return ["env", f"LD_LIBRARY_PATH={os.pathsep.join(places)}"] if places else []
