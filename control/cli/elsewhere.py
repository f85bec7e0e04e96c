"""Lets a command start again where it can reach its nodes; see `labrys.control.cli.relaunch`."""

import functools
import sys
from typing import Any, Final

import click

from labrys.control.base.host import relaunched

WORDS: Final = "labrys.words"
"""The key in the context's `meta` under which the command line is kept."""


def install(command: click.Command) -> None:
    """Wrap a command that starts nodes."""
    callback = command.callback
    assert callback is not None

    @functools.wraps(callback)
    def call(*arguments: Any, **given: Any) -> Any:
        if sys.platform != "linux" and (code := _relaunched()) is not None:
            return code
        try:
            return callback(*arguments, **given)
        except relaunched.UnprivilegedError as error:
            return error.exit_code
        except relaunched.UnreachedError:
            if (code := _relaunched()) is None:
                raise
            return code

    command.callback = call


def _relaunched() -> int | None:
    from labrys.control.cli.relaunch.command import relaunch

    context = click.get_current_context()
    return relaunch(context.meta[WORDS], context.params)
