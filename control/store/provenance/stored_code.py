"""Chooses which of a test's Python files a run may store."""

import os
from collections.abc import Iterable
from pathlib import Path

from labrys.control.base.secrets.files import is_secret_code
from labrys.control.base.secrets.sources import learn_code
from labrys.control.base.stored_file import is_stored_run
from labrys.control.spec.project.sources import unpacked_around
from labrys.control.store.provenance.ignored import ignored


def storable(files: Iterable[Path], project: Path) -> list[Path]:
    """Return the files that git does not ignore, and that are not named like secrets.

    The credentials in all files are masked from now on.
    """
    files = [Path(os.path.normpath(file.absolute())) for file in files]
    # Git also ignores the files of earlier runs, which have been through this.
    private = ignored(it for it in files if not (is_stored_run(it.parent) or unpacked_around(it)))
    private |= {file for file in files if is_secret_code(file, project)}
    for file in files:
        learn_code(file, is_private=file in private)
    return [file for file in files if file not in private]
