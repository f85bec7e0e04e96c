"""Decides whether the code that a stored run names or contains may be executed.

A run may be somebody else's, so nothing that it says counts as evidence. Its code may run if

- the user has passed the flag,
- this user has made the run (see `seal`), or
- the code is in the user's project, or equals a file of that project or of its git history.

The project is the git checkout around the current folder, or else that folder.
"""

import os
import re
import shlex
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import cached_property, partial
from itertools import dropwhile
from pathlib import Path
from typing import Any, Final

import msgspec

from labrys.control.base.secrets.masking import LABEL, MARK
from labrys.control.base.stored_file import is_stored_run, read_stored
from labrys.control.errors import UsageError
from labrys.control.spec.project import git, places, seal, sources
from labrys.control.spec.project.project import project_defaults
from labrys.control.spec.project.tested import checkout_around, read_tested
from labrys.control.spec.yaml_file import YamlFile
from labrys.control.systems.install.checksums import file_hash
from labrys.control.systems.registry import find_system
from labrys.control.systems.user_code import own_file, run_code

_WORD: Final = re.compile(r"[\w.,:=@+%-]*")
"""A value that means nothing to a shell, and is not a path."""
_PATH: Final = re.compile(r"[\w.,:=@+%/ -]*")
_NAMES_PROGRAM: Final = re.compile(r"(\b|_)(bin|binary|cmd|command|program|script)$", re.I)
_INTERPRETER: Final = re.compile(r"python[\d.]*|node|ruby|perl|php|bb|sh|bash|java|go")
_BEFORE_SCRIPT: Final = ("-u", "-jar", "run")
"""The arguments of an interpreter that leave the choice of the code to the next one."""


def guard_files(fields: Mapping[str, Any], run_dir: Path) -> None:
    """Have each Python file that a run's spec names judged when it is about to be executed."""
    run = _Run(run_dir, fields)
    for _, file, _ in places.named_files(fields):
        run_code.note_file(file, partial(run.cleared, file.absolute()))


def assert_may_start(fields: Mapping[str, Any], run_dir: Path) -> None:
    """Raise ForbiddenError unless the files and commands in a run's spec may be executed."""
    run = _Run(run_dir, fields)
    for field, file, _ in places.named_files(fields):
        is_unused = field == "compose" and fields.get("attach")
        if os.path.exists(file) and not is_unused and str(file.absolute()) not in own_file.loaded:
            # The nodes could be given whatever lies beside a copy in the run's folder.
            run.assert_allowed(str(file), partial(run.has_users, file, or_copy=False))
    for name, value in _commands(fields):
        run.assert_allowed(f"{name}={value}", partial(run.has_users_option, name, value))


def code_of(fields: Mapping[str, Any]) -> set[str]:
    """Return the files and commands that a spec names."""
    files = {str(file) for _, file, _ in places.named_files(fields)}
    return files | {f"{name}={value}" for name, value in _commands(fields)}


def is_in_run(spec: Path) -> bool:
    """Whether a spec file is part of a run, even of one that has lost some of its files."""
    folder = spec.absolute().parent
    records = ("history.jsonl", "history.jsonl.gz", sources.SOURCES, "tested.json")
    has_record = spec.name in places.RECORDED and any(os.path.exists(folder / n) for n in records)
    return is_stored_run(folder) or (has_record and not Path.cwd().is_relative_to(folder.resolve()))


def project_replaces_stored(run_dir: Path) -> bool:
    """Whether the project's files should check a run whose stored files may not be executed.

    That is so if they differ only by masking, or if the run seems to be the user's but its release
    sealed no runs. Here a run's claims may count, because only the user's files are executed.
    """
    return _Run(run_dir, {}).can_use_project()


def _is_of_project(file: Path) -> bool:
    """Whether a path is in the user's project, and neither in a run nor unpacked from one."""
    top = _project()
    return top is not None and all(
        path.is_relative_to(top)
        and not sources.unpacked_around(path)
        and not any(map(is_stored_run, path.parents))
        for path in _real_places(file)
    )


class _Run:
    """The evidence about one run. `fields` are from its spec, with the paths that apply now."""

    def __init__(self, folder: Path, fields: Mapping[str, Any]) -> None:
        self._folder, self._fields = folder.resolve(), fields

    def cleared(self, file: Path) -> Path:
        """Return the path from which to execute a Python file. Raises ForbiddenError."""
        self.assert_allowed(str(file), partial(self.has_users, file, or_copy=True))
        # A file can import its neighbours, and anything may lie in the folder of a run.
        return sources.alone(file) if file.parent.resolve() == self._folder else file

    def assert_allowed(self, code: str, is_users: Callable[[], bool]) -> None:
        """Raise ForbiddenError if this code of the run may not be executed."""
        # The run chooses the name, which must not be able to erase the line on a terminal.
        needs = f"{self._folder}: needs to execute {code if code.isprintable() else repr(code)}"
        if forbidder := run_code.forbidder():
            raise run_code.ForbiddenError(f"{needs}, which {forbidder} forbids")
        if not (run_code.is_trusting() or self._is_original or code in self._sealed or is_users()):
            raise run_code.ForbiddenError(
                f"{needs}, but the code of this run is not all from the project in the current "
                f"folder or its git history. If you trust the run, add {run_code.TRUST_FLAG} (for "
                f"pytest and scripts, set {run_code.TRUST_VARIABLE}=1)"
            )

    def has_users(self, file: Path, *, or_copy: bool) -> bool:
        """Whether a file, and the files that it can import, are the user's."""
        if unpacked := sources.unpacked_around(file):
            stored = sources.contents_of(self._folder)
            is_member = os.path.relpath(file, unpacked) in stored
            if not is_member or unpacked != sources.unpacked(self._folder):
                return False
        elif file.absolute().parent.resolve() == self._folder:
            try:
                stored = {file.name: read_stored(file)} if or_copy else {}
            except OSError:
                return False
        else:
            return self._is_in_project(file)
        return bool(stored) and (
            self._is_sealed_copy or all(self._is_known(*each) for each in stored.items())
        )

    def has_users_option(self, name: str, value: str) -> bool:
        """Whether an option can start only the user's code, or has a value that the user wrote."""
        words = [value]
        if not os.path.lexists(value):
            with suppress(ValueError):  # an open quote
                words = shlex.split(value)
        if len(words) > 1 and _INTERPRETER.fullmatch(words[0]):
            words = [*dropwhile(_BEFORE_SCRIPT.__contains__, words[1:])]
        first, *rest = words or [""]
        is_command = bool(rest) or words != [value] or _NAMES_PROGRAM.search(name)
        has_program = "/" in first or (is_command and os.path.isfile(first))
        return (
            (has_program or name == "args")
            and bool(_PATH.fullmatch(LABEL.sub("", value).replace("'", "")))
            and all(self._is_plain_argument(word) for word in words)
        ) or value in self._defaults(name)

    def can_use_project(self) -> bool:
        """See `project_replaces_stored`."""
        tested = read_tested(self._folder)
        if tested is None:
            return False
        if not tested.seal and Path(tested.run) == self._folder:
            return not places.missing(self._in_project)
        stored, top = sources.contents_of(self._folder), _project() or self._folder
        checksums = {top / name: checksum for name, checksum in tested.files.items()}
        return any(MARK.encode() in content for content in stored.values()) and all(
            os.path.isfile(file) and file_hash(file) == checksum
            for file, checksum in checksums.items()
            if sources.name_of(file, [*stored])
        )

    def _is_plain_argument(self, word: str) -> bool:
        value = word.partition("=")[2] if word.startswith("-") and "=" in word else word
        is_path = "/" in word or os.path.isfile(value)
        return not is_path or (not value.startswith("-") and self._is_in_project(Path(value)))

    def _defaults(self, name: str) -> Iterator[Any]:
        for field in places.OPTIONS:
            if isinstance(options := project_defaults()[1].get(field), Mapping):
                yield options.get(name)
        if isinstance(system := self._fields.get("system"), str):
            yield find_system(system).option_defaults.get(name)

    def _is_in_project(self, file: Path) -> bool:
        """Whether a file is in the project, and did not arrive there in one folder with the run."""
        if not _is_of_project(file):
            return False
        shared = (Path(os.path.commonpath([each, self._folder])) for each in _real_places(file))
        if all(Path.cwd().is_relative_to(folder) for folder in shared):
            return True
        return (top := _checkout()) is not None and git.tracks(top, file.resolve())

    def _is_known(self, name: str, content: bytes) -> bool:
        """Whether the project has a file with this content, or its git history has one."""
        named = [file.absolute() for _, file, _ in places.named_files(self._in_project)]
        folders = {folder for file in (*named, Path.cwd() / name) for folder in file.parents}
        for file in (*named, *(folder / name for folder in folders)):
            with suppress(OSError):  # most of these do not exist
                if read_stored(file) == content and self._is_in_project(file):
                    return True
        return (top := _checkout()) is not None and git.has_content(top, content)

    @cached_property
    def _written(self) -> Mapping[str, Any]:
        for name in ("cluster.yaml", "test.yaml"):
            with suppress(UsageError):  # whoever needs the spec reports that
                if os.path.isfile(file := self._folder / name):
                    content = YamlFile(file, "spec").content
                    return content if isinstance(content, Mapping) else {}
        return {}

    @cached_property
    def _in_project(self) -> Mapping[str, Any]:
        return places.in_project(self._written, self._folder / "test.yaml")

    @cached_property
    def _has_seal(self) -> bool:
        tested = read_tested(self._folder)
        return tested is not None and seal.is_sealed(tested, self._folder, code_of(self._written))

    @cached_property
    def _is_original(self) -> bool:
        tested = read_tested(self._folder)
        return tested is not None and self._has_seal and seal.is_original(tested, self._folder)

    @cached_property
    def _is_sealed_copy(self) -> bool:
        """Whether this is a copy of the user's own run, and the user still has its project."""
        named = (file for _, file, _ in places.named_files(self._in_project))
        return self._has_seal and all(
            os.path.exists(file) and (str(file) in self._sealed or self._is_in_project(file))
            for file in named
        )

    @cached_property
    def _sealed(self) -> set[str]:
        """The files and commands that the user has run before."""
        return code_of(self._written) if self._has_seal else set()


def _project() -> Path | None:
    """Return the user's project. There is none inside a run, and a home is too wide for one."""
    here = Path.cwd()
    runs = [folder for folder in (here, *here.parents) if is_stored_run(folder)]
    top = checkout_around(runs[-1].parent if runs else here) or (None if runs else here)
    return None if top is None or Path.home().is_relative_to(top) else top


def _checkout() -> Path | None:
    return top if (top := _project()) and os.path.exists(top / ".git") else None


def _real_places(file: Path) -> tuple[Path, Path]:
    """Return where a file is listed, which decides what it imports, and where its content is."""
    listed = Path(os.path.normpath(Path(os.path.realpath(file.parent), file.name)))
    return listed, Path(os.path.realpath(file))


def _commands(fields: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield the name and value of each option that a system may execute or pass to a shell."""
    given = [pair for field in places.OPTIONS for pair in _mapping(fields.get(field)).items()]
    upgrades = [_mapping(fields.get("faults")).get("upgrade")]
    for fault in map(_mapping, msgspec.to_builtins(fields.get("fault_plan") or ())):
        if fault.get("kind") == "upgrade":
            upgrades += [fault.get("options"), fault.get("plan")]
    given += [("version", _mapping(each).get("to")) for each in upgrades]
    for name, value in given:
        for text in value if isinstance(value, list | tuple) else [value]:
            is_text = isinstance(text, str) and text != ""
            if is_text and (
                _NAMES_PROGRAM.search(name) or not _WORD.fullmatch(LABEL.sub("", text))
            ):
                yield name, text


def _mapping(value: Any) -> dict[str, Any]:
    return {str(key): each for key, each in value.items()} if isinstance(value, Mapping) else {}
