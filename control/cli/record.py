"""`labrys record`: put the module that records histories into a user's project."""

import json
from pathlib import Path
from typing import Final

import click

from labrys.control.base.stored_file import release_comment
from labrys.control.cli.options import JSON
from labrys.control.errors import MachineError, UsageError

NAME: Final = "labrys_record.py"
_EXAMPLE: Final = "\n    from labrys_record import Recorder\n"
"""Every version of the module has this line in its docstring."""


@click.command()
@click.argument("folder", metavar="[FOLDER]", default=".", type=click.Path(path_type=Path))
@JSON
def record(folder: Path, as_json: bool) -> None:
    """Add a module to your project that records what its tests do.

    It is a single small file that needs only Python. labrys check checks the histories it writes.

    \b
    Example:  labrys record tests/
              labrys check history.jsonl --model cas-register
    """
    put_recorder(folder, as_json=as_json)


def put_recorder(folder: Path, *, as_json: bool) -> None:
    """Write a copy of `labrys.control.cli.recorder` into `folder`, and print how to use it.

    An existing file is replaced only if it is such a copy. Raises UsageError otherwise and if there
    is no such folder, and MachineError if the file cannot be written.
    """
    from labrys.control.cli import recorder

    if not folder.is_dir():
        raise UsageError(f"{folder} is not a folder; name the folder of your tests")
    path = folder / NAME
    source = Path(recorder.__file__).read_text()
    if path.exists() and _EXAMPLE not in path.read_text(errors="replace"):
        raise UsageError(
            f"{path} already exists and is not the labrys recorder; choose another folder"
        )
    try:
        path.write_text(release_comment() + source)
    except OSError as error:
        raise MachineError(f"cannot write {path}: {error.strerror}") from error
    if as_json:
        click.echo(json.dumps({"path": str(path)}))
        return
    click.echo(f"{path}: from labrys_record import Recorder (its first lines explain how)")
    click.echo("then: labrys check history.jsonl --model cas-register")
