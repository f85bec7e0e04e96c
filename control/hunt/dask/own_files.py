"""Chooses the user's files that a hunt sends to the workers of a cluster.

A system's file is code, and may take its program from anywhere. So a short run shows which files
the test uses. A program can also open files unobserved, so those beside it are sent too, unless
they are likely to be private or of no use.
"""

import os
import shlex
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from labrys.control.base.forking import Died, forked_map
from labrys.control.base.secrets.files import is_hidden, is_private, is_program, is_secret
from labrys.control.errors import MachineError, UsageError
from labrys.control.hunt.dask.container_secrets import secrets_of_containers
from labrys.control.hunt.dask.mounts import File, Tree
from labrys.control.hunt.dask.rehearsal import Rehearsal, rehearse
from labrys.control.spec.project import git, places
from labrys.control.spec.project.tested import checkout_around, some
from labrys.control.spec.spec import Spec
from labrys.control.store.provenance.imports import is_installed
from labrys.control.store.provenance.record import project_of
from labrys.control.store.run_state import SPEC
from labrys.control.systems.install.packages import cache
from labrys.control.systems.user_code.file_names import as_typed

_MIB_MAX: Final = 256
_FILES_MAX: Final = 20_000
_SECRETS_NAMED_MAX: Final = 50
_OF_MACHINE: Final = ("/bin", "/sbin", "/lib", "/lib64", "/usr", "/etc", "/proc", "/sys", "/dev")
_SCRIPTS: Final = (".py", ".js", ".mjs", ".cjs", ".ts", ".rb", ".clj", ".exs", ".lua", ".sh")
_SHARED: Final = ("/", "/tmp", "/var/tmp", "~")
"""Folders whose files have nothing to do with each other."""
_NOT_SOURCES: Final = ("pyvenv.cfg", "conda-meta", "CACHEDIR.TAG", SPEC, "history.jsonl")
"""What marks an environment, a cache or a stored run."""


class OwnFiles(msgspec.Struct, frozen=True):
    """What a worker needs to test the same program as this machine."""

    tree: Tree
    cwd: str
    python_path: list[str]
    path: list[str]
    """The folders on `sys.path` and on PATH that have some of the files."""
    rehearsal: Rehearsal
    """The result of the short run on this machine."""
    withheld: list[str]
    """The hidden files that this run has read."""
    secrets: list[str]
    """The names of the secret files and variables that the test needs, and that are sent."""

    def lines(self) -> Iterator[str]:
        """Say what is sent."""
        size = sum(len(file.content) for file in self.tree.files.values())
        names = some([*map(as_typed, self.tree.files)])
        yield f"--cluster: sending {_size(size)} to the workers: {names}"
        if self.secrets:
            more = len(self.secrets) - _SECRETS_NAMED_MAX
            names = ", ".join(self.secrets[:_SECRETS_NAMED_MAX]) + f" and {more} more" * (more > 0)
            yield (
                "--cluster: the test needs these secret files and variables, so the workers get "
                f"them until the hunt ends: {names}"
            )
        if self.withheld:
            names = some([*map(as_typed, self.withheld)])
            yield (
                f"--cluster: hidden files are not sent to the workers, but the test reads {names}"
            )


def own_files(spec: Spec, runs_dir: Path) -> OwnFiles | None:
    """Return the user's files of a resolved test; None if it has none.

    Raises UsageError if they are too large.
    """
    project, runs_dir = project_of(spec), _whole(runs_dir)
    named = [file for file in _named(spec) if _is_own(file, project)]
    if not named:
        return None
    sizes: dict[Path, int] = {}
    for folder in _folders_of(named, project):
        _add(_beside(folder, runs_dir), sizes)
    listed = [path for folder in {file.parent for file in sizes} for path in folder.glob("*")]
    _add(named, sizes)
    (rehearsal,) = forked_map(rehearse, [spec], jobs=1)
    if isinstance(rehearsal, Died):
        raise MachineError(f"--cluster: the local trial run crashed: {rehearsal}")
    used = [file for file in map(_whole, rehearsal.used) if _is_own(file, project)]
    withheld = [file for file in used if file not in sizes and is_hidden(file, project)]
    _add((file for file in used if file not in withheld), sizes)
    # An empty .git marks the top of the project, which native programs see at a fixed path.
    folders = [project, Path.cwd(), *project.glob(".git"), *filter(os.path.isdir, listed)]
    if runs_dir.parent in {path.parent for path in listed}:  # it will exist for a replay
        folders.append(runs_dir)
    names = [path for path in listed if path not in sizes and not os.path.isdir(path)]
    files = {str(file): _read(file) for file in sizes}
    around = {str(folder) for file in sizes for folder in file.parents}
    secrets = [as_typed(str(file)) for file in sizes if is_secret(file, project)]
    secrets += (f"${name}" for name in sorted(rehearsal.variables))
    return OwnFiles(
        tree=Tree(files, [*map(str, folders)], [*map(str, names)]),
        cwd=os.getcwd(),
        python_path=[each for each in map(os.path.abspath, sys.path) if each in around],
        path=[each for each in map(os.path.abspath, os.get_exec_path()) if each in around],
        rehearsal=rehearsal,
        withheld=[*map(str, withheld)],
        secrets=[*dict.fromkeys([*secrets, *secrets_of_containers(rehearsal.contents)])],
    )


def _named(spec: Spec) -> Iterator[Path]:
    """Yield the files that a test names, also in an option such as Maelstrom's `bin`."""
    fields = msgspec.structs.asdict(spec)
    yield from (_whole(file) for _, file, _ in places.named_files(fields))
    for value in (each for field in places.OPTIONS for each in fields[field].values()):
        words = [str(value)]
        with suppress(ValueError):  # an open quote: it is not a command
            words += shlex.split(str(value))
        yield from map(_whole, words)
    if program := shutil.which(str(spec.system_options.get("bin", ""))):
        yield _whole(program)


def _whole(path: str | Path) -> Path:
    return Path(os.path.abspath(os.path.expanduser(path)))


def _is_own(file: Path, project: Path) -> bool:
    """Whether it is a file that the worker's system, packages and downloads do not bring along."""
    if not (os.path.isfile(file) and os.access(file, os.R_OK)) or is_installed(file):
        return False
    theirs = (cache().parent, *map(Path, (sys.prefix, sys.base_prefix, *_OF_MACHINE)))
    # A project may lie in such a folder, as /usr/src/app does.
    return not any(
        file.is_relative_to(folder)
        and not (project.is_relative_to(folder) and file.is_relative_to(project))
        for folder in theirs
    )


def _folders_of(named: Iterable[Path], project: Path) -> list[Path]:
    """Return the folders whose files belong to the test."""
    code = (file for file in named if file.suffix in _SCRIPTS or is_program(file))
    shared = {*map(_whole, _SHARED)} | ({*map(_whole, os.get_exec_path())} - {project})
    folders = (each.parent for file in code for each in (file, file.resolve()))
    return [folder for folder in dict.fromkeys(folders) if folder not in shared]


def _beside(top: Path, runs_dir: Path) -> Iterator[Path]:
    """Yield the files in and below a folder that may be sent without being asked for."""
    if any((folder / "CACHEDIR.TAG").exists() for folder in top.parents):
        return  # the output of a compiler, such as target/release
    ignored = {runs_dir, *_ignored(top)}
    links, sent = [], set()
    for place, folders, names in os.walk(top):
        here = Path(place)
        if here != top and not {*folders, *names}.isdisjoint(_NOT_SOURCES):
            folders.clear()
            continue
        folders[:] = sorted(name for name in folders if _may_send(here / name, ignored))
        for file in (here / name for name in sorted(names)):
            if _may_send(file, ignored) and file.is_file():
                if file.is_symlink():
                    links.append(file)
                else:
                    sent.add(file.resolve())
                    yield file
    yield from (link for link in links if link.resolve() in sent)


def _may_send(path: Path, ignored: set[Path]) -> bool:
    if is_private(path) or not os.access(path, os.R_OK) or is_installed(path):
        return False
    # Programs need these to start, or to start in the same steps, but git usually ignores them.
    return path not in ignored or path.name in ("node_modules", "__pycache__")


def _ignored(top: Path) -> list[Path]:
    """Return the files and folders below `top` that git ignores."""
    if checkout_around(top) is not None:
        with suppress(OSError, subprocess.SubprocessError):  # no git, or another user's checkout
            words = ("ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory")
            return [top / name for name in git.call(top, *words).split("\0") if name]
    return []


def _add(files: Iterable[Path], sizes: dict[Path, int]) -> None:
    """Add the sizes of these files. Raises UsageError as soon as all together pass a limit."""
    total = sum(sizes.values())
    for file in files:
        if file not in sizes:
            sizes[file] = file.stat().st_size
            total += sizes[file]
        if total > _MIB_MAX << 20:
            largest = max(sizes, key=sizes.__getitem__)
            problem = f"{as_typed(str(largest))} alone has {_size(sizes[largest])}"
        elif len(sizes) > _FILES_MAX:
            ((folder, count),) = Counter(each.parent for each in sizes).most_common(1)
            problem = f"{as_typed(str(folder))} alone has at least {count} files"
        else:
            continue
        raise UsageError(
            f"--cluster: the files of the test exceed the limit of {_MIB_MAX} MiB in {_FILES_MAX} "
            f"files; {problem}. Move what the test does not need out of its folder, or list it in "
            ".gitignore"
        )


def _read(file: Path) -> File:
    try:
        facts = file.stat()
        return File(file.read_bytes(), facts.st_mode & 0o777, facts.st_mtime_ns)
    except OSError as error:
        raise UsageError(f"--cluster: cannot read {file}: {error.strerror}") from error


def _size(size_bytes: int) -> str:
    mib = size_bytes / (1 << 20)
    return f"{mib:.1f} MiB" if mib >= 1 else f"{mib * 1024:.1f} KiB"
