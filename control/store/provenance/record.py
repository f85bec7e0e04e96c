"""Writes into a run directory what is tested: `tested.json` and `sources.zip`."""

import os
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import Any, Final

import msgspec

from labrys.control.base.secrets.files import is_program
from labrys.control.base.secrets.masking import known_values
from labrys.control.spec.project import places
from labrys.control.spec.project import sources as _sources
from labrys.control.spec.project.seal import sealed
from labrys.control.spec.project.secret_options import without_secrets
from labrys.control.spec.project.tested import TESTED, Tested, checkout_around
from labrys.control.spec.project.trust import code_of
from labrys.control.spec.spec import Spec
from labrys.control.store.provenance.git import Checkout, checkout_at
from labrys.control.store.provenance.imports import is_installed, with_imported
from labrys.control.store.provenance.stored_code import storable
from labrys.control.systems.install.checksums import file_hash
from labrys.control.systems.install.packages import cache
from labrys.control.systems.user_code import own_file
from labrys.control.systems.user_code.file_names import is_file

BUILD: Final = "LABRYS_BUILD"
"""The environment variable with the folder of the commit under test, if that is another one."""
_DIRTY_MAX: Final = 20
_OTHER_DIGITS: Final = 4
"""Of a file that a run does not store: enough to notice a change, too few to confirm a guess."""


def write_tested(
    run_dir: Path,
    spec: Spec,
    used: Iterable[Path] = (),
    *,
    programs: Mapping[str, str] = {},
    images: Mapping[str, str] = {},
) -> None:
    """Record what a run tests. Raises OSError, and UnicodeError for a path that is not text.

    `used` are further files of this machine; `programs` has the checksums of those on the nodes.
    """
    tested = record_of(run_dir, spec, used)
    tested = msgspec.structs.replace(
        tested, programs={**tested.programs, **programs}, images=dict(images)
    )
    project = Path(tested.project)
    code = {project / name: found for name, found in tested.files.items() if name.endswith(".py")}
    if is_file(spec.system) or is_file(spec.workload):
        kept = storable(code, project)
        files = {
            name: found if Path(os.path.normpath(project / name)) in kept else found[:_OTHER_DIGITS]
            for name, found in tested.files.items()
        }
        tested = msgspec.structs.replace(tested, files=files)
        if sources := tuple((file, code[file]) for file in kept):
            packed = _packed(sources, project, len(known_values()))
            (run_dir / _sources.SOURCES).write_bytes(packed)
    write_sealed(run_dir, tested, msgspec.structs.asdict(without_secrets(spec)))


def write_sealed(run_dir: Path, tested: Tested, fields: Mapping[str, Any]) -> None:
    """Write the record of this user's run, whose stored spec has these fields. Raises OSError.

    The files with the run's code must be complete.
    """
    tested = sealed(tested, run_dir, code_of(fields))
    (run_dir / TESTED).write_bytes(msgspec.json.format(msgspec.json.encode(tested), indent=1))


def record_of(run_dir: Path, spec: Spec, used: Iterable[Path] = ()) -> Tested:
    """Return what a run of this test has on this machine, with the further files `used`."""
    named, project = files_named_by(spec), project_of(spec)
    code = with_imported(file for file in named if file.suffix == ".py")
    others = (Path(os.path.normpath(file)) for file in (*code, *used, *read_at_load(spec)))
    checksums = _checksums(
        [
            *(Path(os.path.normpath(file)) for file in named),
            *(file for file in others if _is_of_test(file, project, run_dir)),
        ]
    )
    files, executables = {}, {}
    for file, checksum in checksums.items():
        name = str(file.relative_to(project) if file.is_relative_to(project) else file)
        if is_program(file):
            executables[name] = checksum
        else:
            files[name] = checksum if file.suffix == ".py" else checksum[:_OTHER_DIGITS]
    checkout = _checkout(project, named)
    return Tested(
        run=str(run_dir.resolve()),
        project=str(project),
        started_in=os.getcwd(),
        commit=checkout.commit,
        dirty=None if checkout.changed is None else bool(checkout.changed),
        dirty_files=(checkout.changed or ())[:_DIRTY_MAX],
        dirty_checksum=checkout.checksum,
        files=files,
        programs=executables,
    )


def read_at_load(spec: Spec) -> list[Path]:
    """Return the paths that the Python files of a test tried to read when they were loaded."""
    read = (sorted(own_file.read.get(str(file), ())) for file in files_named_by(spec))
    return [Path(path) for paths in read for path in paths]


def project_of(spec: Spec) -> Path:
    """Return the folder that has the files of a resolved test."""
    here = Path.cwd()
    files = (Path(os.path.normpath(file)) for file in files_named_by(spec))
    file = next((file for file in files if not is_installed(file)), None)
    if file is None:
        return checkout_around(here) or here
    found = _sources.unpacked_around(file) or checkout_around(file.parent)
    return found or (here if file.is_relative_to(here) else file.parent)


def tested_checkout(specs: Sequence[Spec]) -> tuple[Path | None, Checkout]:
    """Return the top folder and the state of the checkout that these tests run, if there is one."""
    project = project_of(next(filter(files_named_by, specs), specs[0]))
    named = sorted({file for spec in specs for file in files_named_by(spec)})
    return _top_of(project), _checkout(project, named)


def files_named_by(spec: Spec) -> list[Path]:
    fields = {field: getattr(spec, field) for field in places.FILES}
    return [file.absolute() for _, file, _ in places.named_files(fields)]


def _top_of(project: Path) -> Path | None:
    build = Path(os.path.realpath(os.environ.get(BUILD) or project))
    return next((each for each in (build, project) if os.path.exists(each / ".git")), None)


def _checkout(project: Path, named: Sequence[Path]) -> Checkout:
    top = _top_of(project)
    return Checkout() if top is None else checkout_at(top, named)


def _is_of_test(file: Path, project: Path, run_dir: Path) -> bool:
    """Whether a file that was used is code, or a setting of the project. A hidden one is not: it is
    likely to be private."""
    if not os.path.isfile(file) or file.is_relative_to(run_dir):
        return False
    if is_program(file):
        return not (file.suffix == ".so" and is_installed(file))
    if file.suffix == ".pyc" or is_installed(file) or file.is_relative_to(cache()):
        return False
    inside = file.relative_to(project).parts if file.is_relative_to(project) else (".",)
    return file.suffix == ".py" or not any(part.startswith(".") for part in inside)


def _checksums(files: Iterable[Path]) -> dict[Path, str]:
    found = {}
    for file in dict.fromkeys(files):
        with suppress(OSError):  # the run itself will report it, if it matters
            found[file] = file_hash(file)
    return found


@lru_cache(maxsize=2)
def _packed(sources: tuple[tuple[Path, str], ...], project: Path, _known_count: int) -> bytes:
    """Return the archive of files with these checksums; all seeds of a hunt have the same."""
    return _sources.packed([file for file, _ in sources], project)
