"""Whether the files are here that a stored run needs to run again."""

import os
import shlex
from collections.abc import Callable

import msgspec

from labrys.control.errors import UsageError
from labrys.control.scenario.spec_file import as_written
from labrys.control.scenario.stored import fields_now, files_now, its_project, spec_of
from labrys.control.spec.compose.model import each_of
from labrys.control.spec.project import places, sources, trust
from labrys.control.spec.project.tested import some
from labrys.control.store.run_directory import RunDirectory
from labrys.control.store.run_state import SPEC
from labrys.control.systems.user_code.file_names import as_typed


def assert_can_repeat(run: RunDirectory, say: Callable[[str], None]) -> None:
    """Raise UsageError if a run cannot be repeated here; say which files it gets, unless they are
    where they were."""
    spec = spec_of(run)
    fields, written = msgspec.structs.asdict(spec), as_written(run.path / SPEC)
    remedy = f"start labrys in {its_project(run)}"
    if "compose" in places.missing(fields) and not spec.attach:
        again = shlex.join(["labrys", "test", str(run.path / SPEC), "--compose", "FILE"])
        gone = next(file for file in each_of(spec.compose) if not os.path.exists(file))
        raise UsageError(
            f"{run.path}: needs {gone}, which was not found; {remedy}, or pass the file's path: "
            f"{again}"
        )
    trust.assert_may_start(fields_now(run), run.path)
    named = places.named_files(fields)
    were = {file for _, file, _ in places.named_files(written)}
    moved = [*dict.fromkeys(file for _, file, _ in named if file not in were)]
    lacking = some([name for name, file in files_now(run).items() if not os.path.exists(file)])
    if any(file.parent == run.path or sources.unpacked_around(file) for file in moved):
        if lacking:
            raise UsageError(
                f"{run.path}: needs {lacking}, which was not found and is not stored with the "
                f"run; {remedy}"
            )
        say(f"using the Python files stored with the run; to use your current files, {remedy}")
        return
    if moved:
        say(f"with {', '.join(as_typed(str(file)) for file in moved)}")
    if lacking:
        say(f"cannot find {lacking}, which the original run used; you may need to build or copy it")
