"""The command line: `labrys test`, `hunt`, `check`, `runs`, `show`, `history`, `stress`, ...

Each command has a file of its own with its options; it calls one function, which does the work.
Whatever that needs is imported when the command runs, so that `labrys --help` answers at once.
"""

import contextlib
import os
import signal
import sys
from collections.abc import Sequence
from typing import Any, Final, NoReturn

import click

from labrys.control.base.host.relaunched import is_in_control_container
from labrys.control.base.interruption import sigterm_as_ctrl_c
from labrys.control.base.secrets.masking import masked
from labrys.control.base.secrets.sources import learn_environment
from labrys.control.cli import elsewhere, jepsen_flags
from labrys.control.cli import help as _help
from labrys.control.cli.bisect import bisect
from labrys.control.cli.check import check
from labrys.control.cli.compare import compare
from labrys.control.cli.completion import VARIABLE, completion
from labrys.control.cli.docs import docs
from labrys.control.cli.doctor.command import doctor
from labrys.control.cli.export import export
from labrys.control.cli.heal import heal
from labrys.control.cli.history import history
from labrys.control.cli.hunt import hunt
from labrys.control.cli.maelstrom import maelstrom
from labrys.control.cli.new.command import new
from labrys.control.cli.options import TRUST_RUN
from labrys.control.cli.record import record
from labrys.control.cli.replay import replay
from labrys.control.cli.runs import runs
from labrys.control.cli.serve import serve
from labrys.control.cli.show import show
from labrys.control.cli.shrink import shrink
from labrys.control.cli.streams import UnwritableError, open_standard_streams, unwritten
from labrys.control.cli.stress.options import stress
from labrys.control.cli.suite import suite
from labrys.control.cli.test import test
from labrys.control.errors import EXIT_INTERRUPTED, LabrysError, UsageError

EXIT_BROKEN_PIPE: Final = 128 + signal.SIGPIPE


class _Group(click.Group):
    """The root command: it selects short or complete help, and recognizes Jepsen's words."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        """See `click.Group`, which sorts them by name."""
        return list(self.commands)

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        ctx.meta[elsewhere.WORDS] = [*args]
        _help.choose_length(ctx, args)
        return super().parse_args(ctx, args)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """See `click.Group`. Raises UsageError for a Jepsen command that has another name here."""
        if args[0] in jepsen_flags.COMMANDS and not ctx.resilient_parsing:
            raise UsageError(f"{args[0]}: labrys calls this {jepsen_flags.COMMANDS[args[0]]}")
        return super().resolve_command(ctx, args)

    def invoke(self, ctx: click.Context) -> Any:
        """See `click.Group`. Raises UsageError for a Jepsen flag that has another name here."""
        try:
            return super().invoke(ctx)
        except click.NoSuchOption as error:
            if (advice := jepsen_flags.advice(error)) is None:
                raise
            raise UsageError(advice) from None


@click.group(cls=_Group, context_settings={"help_option_names": ["-h", "--help"]})
@click.version_option(package_name="labrys", prog_name="labrys")
@click.pass_context
def cli(ctx: click.Context) -> None:
    """Test services and databases: inject faults, and check what clients saw.

    \b
    Exit codes: 0 valid, 1 invalid, 2 wrong usage, 3 unknown or inconclusive,
                4 labrys or the machine failed, 130 interrupted.

    \b
    Example:  labrys test --env docker --faults partition,kill --time-limit 30
              labrys show latest
              labrys new shop --app
              labrys hunt --system ./shop.py
    """
    if os.environ.get("NO_COLOR"):
        ctx.color = False


for _command in (
    test,
    suite,
    hunt,
    shrink,
    bisect,
    replay,
    runs,
    show,
    history,
    compare,
    export,
    serve,
    check,
    record,
    maelstrom,
    new,
    docs,
    stress,
    doctor,
    heal,
    completion,
):
    cli.add_command(_command)
for _command in (test, suite, hunt, shrink, bisect, replay, maelstrom, stress, doctor, heal):
    elsewhere.install(_command)
for _command in (test, suite, hunt, shrink, bisect, replay, check, heal):
    TRUST_RUN(_command)
_help.install(cli)


def main(argv: Sequence[str] | None = None) -> NoReturn:
    """Run the command line and exit with the documented code; never with a traceback."""
    open_standard_streams()
    with contextlib.suppress(UsageError):  # A command that runs a test reports a bad `.env` file.
        learn_environment()
    try:
        with sigterm_as_ctrl_c():
            code = cli.main(args=argv, prog_name="labrys", standalone_mode=False) or 0
    except click.exceptions.Exit as done:
        code = done.exit_code
    except click.Abort:
        code = EXIT_INTERRUPTED
    except click.ClickException as error:
        with contextlib.suppress(OSError):  # the reader is gone
            error.show()
        code = 2
    except LabrysError as error:
        notes = "".join(f"\n  {note}" for note in getattr(error, "__notes__", ()))
        _report(f"error: {error}{notes}")
        code = error.exit_code
    except UnwritableError as error:
        _report(f"error: {error.strerror}")
        code = LabrysError.exit_code
    except KeyboardInterrupt:
        code = EXIT_INTERRUPTED
    except SystemExit as done:
        # Commands return their code; only click itself exits, when the reader of a pipe has gone.
        # Its code would read as a verdict, so end as the signal would have ended us. Or a shell has
        # asked for completions.
        code = int(done.code or 0) if VARIABLE in os.environ else EXIT_BROKEN_PIPE
    except MemoryError:
        _report("error: out of memory: close other programs, or use a machine with more memory")
        code = LabrysError.exit_code
    except Exception as error:
        if (description := _in_own_file(error)) is not None:
            _report(f"error: {description}")
            sys.exit(UsageError.exit_code)
        code = 4
        with contextlib.suppress(OSError):  # the disk is full
            _report(
                f"internal error: {type(error).__name__}: {error}\n"
                f"  this is a bug in labrys; the details are in {_save_traceback()}"
            )
    lost = unwritten()
    if lost is not None and code == 0:
        _report(f"error: {lost.strerror}")
        code = LabrysError.exit_code
    sys.exit(code)


def _report(text: str) -> None:
    with contextlib.suppress(OSError):  # the reader is gone
        click.echo(f"labrys: {text}", err=True)


def _in_own_file(error: Exception) -> str | None:
    """Describe an error in a system file of the user, with its line; None if it was elsewhere."""
    own_file = sys.modules.get("labrys.control.systems.user_code.own_file")
    return own_file.in_words(error) if own_file and own_file.place(error) else None


def _save_traceback() -> str:
    import tempfile
    import traceback

    if is_in_control_container():  # Its files end with it.
        return f"these lines:\n{masked(traceback.format_exc())}"
    try:
        with tempfile.NamedTemporaryFile(
            "w", prefix="labrys-error-", suffix=".txt", delete=False
        ) as file:
            file.write(masked(traceback.format_exc()))
    except OSError:  # the disk is full: print the traceback rather than lose it
        return f"these lines:\n{traceback.format_exc()}"
    return file.name
