"""The options of `labrys check`, for the other commands that accept a history file."""

import copy
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from labrys.control.cli.check import check

if TYPE_CHECKING:
    from labrys.control.judging.offline.file_run import HistoryFile

_NOT_SHARED: Final = ("paths", "follow", "no_run_code", "trust_run", "runs_dir", "as_json")
_SHARED: Final = {one.name: one for one in check.params if one.name not in _NOT_SHARED}
FILE_HELP: Final = (
    "RUN can also be a history file, a folder from Jepsen's store or an etcd report, with the "
    "same options as for 'labrys check'. With --join, you can name several files."
)


def file_options(format_flag: str = "--format") -> Callable[[click.Command], click.Command]:
    """Return a decorator that adds the options for history files, and the files to join."""

    def add(command: click.Command) -> click.Command:
        for option in map(copy.copy, _SHARED.values()):
            if option.name == "file_format":
                option.opts = [format_flag]
            command.params.append(option)
        command.params.append(click.Argument(["joined"], metavar="[FILE]...", nargs=-1))
        return command

    return add


def history_file(reference: str | None, options: dict[str, Any]) -> "HistoryFile | None":
    """Remove the shared options from `options`, and return the file that `reference` names."""
    context = click.get_current_context()
    how = {str(name): options.pop(str(name)) for name in _SHARED}
    flags: list[str] = []
    for name, value in how.items():
        option = _SHARED[name]
        if context.get_parameter_source(name) is not click.core.ParameterSource.COMMANDLINE:
            continue
        if isinstance(value, bool):
            flags.append((option.opts if value else option.secondary_opts)[0])
        else:
            for each in value if isinstance(value, tuple) else [value]:
                flags += [option.opts[0], str(each)]
    if reference is None:
        if flags:
            raise click.UsageError(
                f"{flags[0]} applies only to a history file; pass the file as an argument"
            )
        return None
    join = how.pop("join")
    joined, path = options.pop("joined"), Path(reference)
    is_run = reference != "-" and (not path.exists() or (path / "test.yaml").is_file())
    if is_run and not (flags or joined):  # Loading the readers of files takes longer than a query.
        return None
    from labrys.control.judging.offline.file_run import find_file

    return find_file([reference, *joined], how, flags, join=join)
