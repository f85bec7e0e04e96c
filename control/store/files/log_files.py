"""Where a run keeps the files that its system names in `log_files`."""

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from labrys.control.store.files import originals
from labrys.control.store.files.log_lines import log_lines

FOLDER: Final = "log_files"


def folder_of(run_dir: Path, node: str) -> Path:
    """Return the folder with the files of one node."""
    return run_dir / "nodes" / node / FOLDER


def read_log_files(run_dir: Path) -> dict[str, dict[str, Sequence[str]]]:
    """Return the lines of each file, by node and by its path in the run. Raises OSError."""
    top = originals.original(run_dir, run_dir / "nodes").parent
    return {
        folder.parent.name: {
            f"{folder.relative_to(top)}/{file.name}": log_lines([file])
            for file in sorted(filter(Path.is_file, folder.glob("*")))
        }
        for folder in sorted(top.glob(f"nodes/*/{FOLDER}"))
    }
