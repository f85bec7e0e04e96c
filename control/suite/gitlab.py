"""The annotations of a GitLab job: links on its page to the suite and to each bug."""

import os
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final
from urllib.parse import quote

import msgspec

from labrys.control.errors import MachineError
from labrys.control.store.run_directory import write_atomically
from labrys.control.suite.annotations import SHOWN_MAX
from labrys.control.suite.bugs import bugs_of
from labrys.control.suite.summary import Summary
from labrys.control.suite.writing import INDEX

ANNOTATIONS: Final = "annotations.json"


def tell_gitlab(
    summary: Summary, folder: Path, environ: Mapping[str, str], say: Callable[[str], None]
) -> None:
    """Write the file for `artifacts:reports:annotations`, if this is a GitLab job."""
    job = environ.get("CI_JOB_URL")
    if not job:
        return

    def link(label: str, page: str) -> object:
        path = os.path.relpath(folder.resolve() / page, environ.get("CI_PROJECT_DIR"))
        return {"external_link": {"label": label, "url": f"{job}/artifacts/file/{quote(path)}"}}

    bugs = bugs_of(summary)[:SHOWN_MAX]
    links = [
        link(f"{summary.suite}: {summary.counted}", INDEX),
        *(link(f"{bug.verdict.shown} {bug.headline}", bug.report or INDEX) for bug in bugs),
    ]
    try:
        write_atomically(folder / ANNOTATIONS, msgspec.json.encode({"labrys": links}))
    except MachineError as error:
        say(str(error))
