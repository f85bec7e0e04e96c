"""Creates the directory of a run."""

import contextlib
import errno
import os
import shutil
import stat
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from labrys.checkers.responses.calls_file import CALLS
from labrys.control.base.secrets.sources import stored_form
from labrys.control.base.stored_file import (
    assert_no_link_in_run,
)
from labrys.control.errors import MachineError, UsageError
from labrys.control.spec.project.secret_options import assert_has_secrets
from labrys.control.spec.spec import Spec
from labrys.control.spec.writing import to_yaml
from labrys.control.store.files import originals, packing_file
from labrys.control.store.files.digests import DIGESTS
from labrys.control.store.provenance.imports import with_imported
from labrys.control.store.provenance.record import project_of, write_tested
from labrys.control.store.provenance.stored_code import storable
from labrys.control.store.results import FORMAT
from labrys.control.store.run_directory import CLUSTER, COPIES, RunDirectory
from labrys.control.store.run_state import HISTORY, SPEC
from labrys.control.systems.user_code import file_names
from labrys.node.storage.version import RELEASE


def _own_files(spec: Spec) -> dict[str, Path]:
    """Return the users' files that a run uses, by the names of their copies."""
    said = {field: getattr(spec, field) for field in COPIES}
    return {
        COPIES[field]: Path(os.path.abspath(file_names.split(name)[0]))
        for field, name in said.items()
        if file_names.is_file(name)
    }


def create_run(
    runs_dir: Path,
    spec: Spec,
    *,
    is_latest: bool = True,
    made: Callable[[Path], None] = lambda path: None,
) -> RunDirectory:
    """Create the directory of a new run, write its spec and let `latest` point to it.

    `made` gets the directory while it is still empty, since the process can be killed at any time.
    """
    path = _new_folder(runs_dir, spec)
    made(path)
    return _fill(runs_dir, path, spec, SPEC, is_latest=is_latest)


def create_run_without_spec(runs_dir: Path, spec: Spec) -> RunDirectory:
    """Do the same for a test with a cluster: it is code, which its spec could not run again."""
    return _fill(runs_dir, _new_folder(runs_dir, spec), spec, CLUSTER, is_latest=True)


def _fill(
    runs_dir: Path, path: Path, spec: Spec, spec_file: str, *, is_latest: bool
) -> RunDirectory:
    try:
        (path / "nodes").mkdir()
        own = _own_files(spec)
        kept = storable(with_imported(own.values()), project_of(spec)) if own else []
        write_spec(path / spec_file, spec)
        for name, source in ((name, source) for name, source in own.items() if source in kept):
            (path / name).write_bytes(stored_form(source.read_bytes()))
            (path / name).chmod(os.stat(source).st_mode & 0o777 | stat.S_IWUSR)
        with contextlib.suppress(OSError, UnicodeError):  # a test does not depend on it
            write_tested(path, spec)
        if is_latest:
            RunDirectory(path).call_latest()
    except OSError as error:
        raise _not_here(runs_dir, error) from error
    return RunDirectory(path)


def begin_again(run: RunDirectory, spec: Spec) -> None:
    """Remove what a run has recorded, except its own log, and give it another spec."""
    try:
        for path in (run.path / HISTORY, run.ledger, run.path / CALLS, run.path / DIGESTS):
            packing_file.remove(path)
        for node in spec.node_names:
            shutil.rmtree(run.node(node), ignore_errors=True)
        originals.forget(run.path)
        write_spec(run.path / SPEC, spec)
    except OSError as error:
        raise _not_here(run.path, error) from error


def write_spec(path: Path, spec: Spec) -> None:
    path.write_text(f"# labrys {RELEASE}, format {FORMAT}\n{to_yaml(spec)}")


def _new_folder(runs_dir: Path, spec: Spec) -> Path:
    assert spec.name is not None, "only a resolved spec can be run"
    assert_has_secrets(spec)
    stamp = datetime.now(UTC).strftime("%Y%m%dT%H%M%SZ")
    return fresh_run_folder(runs_dir, spec.name, f"{stamp}-{spec.seed}")


_RESERVED: Final = frozenset({"latest", "suites"})


def fresh_run_folder(runs_dir: Path, name: str, stamp: str) -> Path:
    """Create an empty directory for a run of the test `name`.

    Raises UsageError for a reserved name, otherwise MachineError.
    """
    if name in _RESERVED:
        raise UsageError(f"name {name!r} is reserved in a runs directory; choose another name")
    folder = runs_dir / name
    try:
        assert_no_link_in_run(folder, "--runs-dir")
        create_runs_dir(runs_dir)
        folder.mkdir(parents=True, exist_ok=True)
        return fresh_folder(folder, stamp).resolve()
    except OSError as error:
        raise _not_here(runs_dir, error) from error


def create_runs_dir(runs_dir: Path) -> None:
    """Create a runs directory that git ignores. An existing one is the user's, and is unchanged."""
    with contextlib.suppress(FileExistsError):
        runs_dir.mkdir(parents=True)
        (runs_dir / ".gitignore").write_text("# Created by labrys automatically.\n*\n")


def _not_here(runs_dir: Path, error: OSError) -> MachineError:
    return MachineError(
        f"{runs_dir}: cannot write a run here: {error.strerror}; "
        "choose another folder with --runs-dir"
    )


def fresh_folder(folder: Path, name: str) -> Path:
    """Create a folder of that name; others of the same second and seed get -2, -3, ... Raises
    OSError."""
    for attempt in range(1, 100):
        path = folder / (name if attempt == 1 else f"{name}-{attempt}")
        try:
            path.mkdir()
        except FileExistsError:
            continue
        return path
    raise OSError(errno.EEXIST, "too many runs in one second", str(folder / name))
