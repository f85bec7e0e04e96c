"""Reads and checks the histories that are not runs, within the limits of time and memory.

They are files, pipes, folders from Jepsen's store and report folders of etcd's robustness tests.
`labrys check` and the commands that inspect a history share this module, so they accept the same
inputs.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers.budget import Overdue
from labrys.checkers.formats.read import read_any
from labrys.checkers.history import History
from labrys.checkers.verdict import Cause, CheckResult, Verdict
from labrys.control.base.given_file import given_file, rereadable
from labrys.control.errors import UsageError
from labrys.control.judging import judge
from labrys.control.judging.deadline import deadline, out_of_time
from labrys.control.judging.long import memory
from labrys.control.judging.offline.check_file import Checked, Reading, check_file, refusing
from labrys.control.judging.offline.flags import flags_for_files

JEPSEN_FILES: Final = ("history.edn", "history.txt", "jepsen.log")
"""The files in which a folder of Jepsen's store has the history, in order of preference."""
HISTORY_FILES: Final = (
    *JEPSEN_FILES,
    *(
        f"{name}.{packed}"
        for packed in ("gz", "zst", "xz", "bz2")
        for name in (*JEPSEN_FILES, "history.jsonl", "history.json")
    ),
)
"""Those files, and compressed histories. Reading says which of these have to be unpacked first."""


def within_limits(path: str, reading: Reading, check: Callable[[], Checked]) -> Checked:
    """Return the result of `check`, or `unknown` if it runs out of memory or time."""
    try:
        with judge.no_collection():
            return check()
    except memory.OutOfMemory as error:
        name, result = (
            "memory",
            CheckResult(Verdict.UNKNOWN, error.reason, hint=error.hint, cause=Cause.LIMIT),
        )
    except Overdue:
        name, result = "time", out_of_time(reading.seconds)
    return Checked(path, result.verdict, {}, {name: result})


def check_files(names: Sequence[str], reading: Reading) -> Checked:
    """Check files or pipes as one history. Raises UsageError."""
    with _opened(names) as paths:
        return _check(names, paths, reading)


def read_files(names: Sequence[str], reading: Reading) -> History:
    """Read files or pipes as one history. Raises UsageError, also if it exceeds a limit."""
    with _opened(names) as paths:
        return _read(paths, reading)


def read_and_check_files(names: Sequence[str], reading: Reading) -> tuple[History, Checked]:
    """Return the results of `read_files` and `check_files`, parsing the files only once."""
    with _opened(names) as paths:
        history = _read(paths, reading)
        return history, _check(names, paths, reading, history)


def check_etcd_report(path: str, reading: Reading) -> Checked:
    """Check a report folder of etcd's robustness tests. Raises UsageError."""
    from labrys.checkers.etcd.checker import NAME, check_report

    def check() -> Checked:
        with refusing(path), deadline(reading.seconds), memory.limited(reading.memory_mib):
            result = check_report(Path(path), reading.limits())
        return Checked(path, result.verdict, {"format": "etcd-report"}, {NAME: result})

    _assert_no_flags(path, reading)
    return within_limits(path, reading, check)


def read_etcd_report(path: str, reading: Reading) -> History:
    """Read a report folder of etcd's robustness tests. Raises UsageError and Undecided."""
    from labrys.control.judging.offline.etcd_history import history_of

    _assert_no_flags(path, reading)
    with refusing(path), _refusing_excess(path, reading):
        return history_of(Path(path))


def jepsen_history(folder: Path) -> Path | None:
    """Return the history in a folder of Jepsen's store, or None if it is no such folder.

    Raises UsageError if there is only `test.jepsen`, Jepsen's own binary format.
    """
    for name in HISTORY_FILES:
        if (folder / name).is_file():
            return folder / name
    if (folder / "test.jepsen").is_file():
        raise UsageError(
            f"{folder}: contains test.jepsen, which only Jepsen can read, but none of "
            f"{', '.join(JEPSEN_FILES)}; export the history from Jepsen as EDN"
        )
    return None


def _check(
    names: Sequence[str], paths: Sequence[str], reading: Reading, history: History | None = None
) -> Checked:
    def check() -> Checked:
        with deadline(reading.seconds):
            checked = check_file(paths[0], reading, paths[1:], history=history)
        readings = checked.readings | ({"joined": list(names)} if len(names) > 1 else {})
        return msgspec.structs.replace(checked, path=names[0], readings=readings)

    return within_limits(names[0], reading, check)


def _read(paths: Sequence[str], reading: Reading) -> History:
    first, *joined = paths
    with refusing(first), _refusing_excess(first, reading):
        memory.assert_fits(*map(Path, paths))
        return read_any(
            first, reading.file_format, keyed=reading.keyed, layout=reading.layout, joined=joined
        )


@contextmanager
def _opened(names: Sequence[str]) -> Iterator[list[str]]:
    """Yield paths that can be read repeatedly. Errors show the names instead of those paths.

    A pipe is copied here, so that waiting for its writer does not count towards the time limit.
    """
    with ExitStack() as stack:
        paths = [_readable(name, stack) for name in names]
        try:
            yield paths
        except UsageError as error:
            message = str(error)
            for path, name in zip(paths, names, strict=True):
                message = message.replace(path, name)
            raise UsageError(message) from error


def _readable(name: str, stack: ExitStack) -> str:
    file = given_file(name)
    if file is None:
        what = "is a folder" if Path(name).is_dir() else "is no file"
        raise UsageError(f"--join: {name} {what}; name the history files themselves")
    try:
        path = stack.enter_context(rereadable(file))
    except OSError as error:
        raise UsageError(f"{name}: cannot be read: {error.strerror}") from error
    return name if path == Path(name) else str(path)


@contextmanager
def _refusing_excess(path: str, reading: Reading) -> Iterator[None]:
    """Raise UsageError if loading a history in this block exceeds the memory or time limit."""
    try:
        with judge.no_collection(), deadline(reading.seconds), memory.limited(reading.memory_mib):
            yield
    except memory.OutOfMemory as error:
        raise UsageError(
            f"{path}: too large to inspect: {error.reason}; {error.hint}. 'labrys check' may "
            "still work, because it can read a large file in pieces"
        ) from None
    except Overdue:
        raise UsageError(
            f"{path}: too large to inspect: reading it takes more than {reading.seconds:g} s; "
            "raise --check-timeout"
        ) from None


def _assert_no_flags(path: str, reading: Reading) -> None:
    """Raise UsageError for flags that say how to read or check an etcd report."""
    if reading.model is not None:
        raise UsageError(
            f"{path}: this is an etcd robustness report, which is always checked against the etcd "
            "model; leave out --model and --workload"
        )
    flags = flags_for_files(reading)
    flags += ["--format"] * (reading.file_format == "jsonl") + ["--all-keys"] * reading.all_keys
    flags += ["--level"] * (reading.level is not None)
    if flags:
        raise UsageError(
            f"{path}: this is an etcd robustness report, which has a fixed format and model; "
            f"leave out {', '.join(flags)}"
        )
