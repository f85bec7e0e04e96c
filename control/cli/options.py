"""Options that several commands have, each declared once."""

import re
from pathlib import Path

import click

from labrys.control.base.host.cores import usable_cores
from labrys.control.cli import completion


def _trust_runs(ctx: click.Context, _: click.Parameter, is_given: bool) -> None:
    if is_given:
        from labrys.control.systems.user_code.run_code import trusting

        ctx.find_root().with_resource(trusting())


RUNS_DIR = click.option(
    "--runs-dir",
    type=click.Path(path_type=Path, file_okay=False),
    default=Path("runs"),
    show_default=True,
    help="Folder where runs are stored.",
)
FILTER = click.option(
    "--filter",
    "query",
    metavar="TERMS",
    help="Only the rows that match all these terms, as in the report: key:k7 outcome:fail,info "
    "duration:>1s -node:n3 kind:log text.",
)
JSON = click.option(
    "--json", "as_json", is_flag=True, help="Print results as JSON, one object per line."
)
JOBS = click.option(
    "--jobs",
    type=click.IntRange(min=1),
    metavar="N",
    help="Number of parallel processes for simulated runs.  [default: one per core]",
)
TO_THE_END = click.option(
    "--to-the-end",
    is_flag=True,
    help="Continue after the first violation, until the time limit.",
)
TRUST_RUN = click.option(
    "--trust-run",
    is_flag=True,
    expose_value=False,
    callback=_trust_runs,
    help="Execute the code of a stored run even if it is not from your project. "
    "LABRYS_TRUST_RUN=1 does the same.",
)
RUN = click.argument("run", metavar="RUN", default="latest", shell_complete=completion.run)
RUN_HELP = (
    "RUN is a run directory, the name of a test (for its newest run), a number (-1 is the newest "
    "run) or 'latest'."
)


class RunCommand(click.Command):
    """A command whose arguments may be runs by number: `-1` is a run here, not an option."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Insert `--` before negative numbers, unless they are the value of an option."""
        takes_value = {
            name
            for option in self.params
            if isinstance(option, click.Option) and not option.is_flag
            for name in option.opts
        }
        before = ["", *args]
        is_run = [
            re.fullmatch(r"-\d+", word) is not None and before[place] not in takes_value
            for place, word in enumerate(args)
        ]
        runs = [word for word, run in zip(args, is_run, strict=True) if run]
        rest = [word for word, run in zip(args, is_run, strict=True) if not run]
        return super().parse_args(ctx, [*rest, "--", *runs] if runs else rest)


def core_count() -> int:
    """Return how many cores this process may use: the default of `--jobs`."""
    return usable_cores()


def parse_hosts(text: str | None) -> list[str]:
    """Return the hosts in the value of `--hosts`. Raises UsageError."""
    from labrys.control.scenario.placement import check_hosts

    hosts = [word.strip() for word in text.split(",")] if text is not None else []
    check_hosts(hosts)
    return hosts
