"""`labrys doctor`: what this machine supports."""

from pathlib import Path

import click

from labrys.control.cli.options import JSON, RUNS_DIR, parse_hosts
from labrys.control.errors import UsageError


@click.command()
@click.argument("what", metavar="[ENV]", required=False)
@click.option("--quiet", is_flag=True, help="Print nothing, only set the exit code.")
@click.option("--faults", is_flag=True, help="Try every fault in every environment, or in ENV.")
@click.option(
    "--hosts", metavar="A,B,...", help="With --faults: also try the faults on these hosts, by ssh."
)
@RUNS_DIR
@JSON
def doctor(
    what: str | None,
    quiet: bool,
    faults: bool,
    hosts: str | None,
    runs_dir: Path,
    as_json: bool,
) -> int:
    """Check what this machine supports, and how to fix the rest.

    \b
    Exit codes: 0 a test can run here (with ENV: in that environment), else 4.
                With --faults: 0 every fault works, else 4.

    \b
    Example:  labrys doctor
              labrys doctor docker          # builds the image, starts nodes, tries the faults
              labrys doctor netns --quiet && echo namespaces work
              labrys doctor --faults        # how each fault is injected, observed and undone
              labrys doctor local --faults  # those of programs written for Maelstrom
              labrys doctor ssh --faults --hosts db1,db2,db3
    """
    if faults:
        from labrys.control.cli.doctor.fault_support import print_table

        if quiet:
            raise UsageError("--quiet: cannot be used with --faults, which prints a table")
        return print_table(what, parse_hosts(hosts), as_json=as_json)
    if hosts:
        raise UsageError("--hosts: only works with --faults")
    from labrys.control.cli.doctor.machine import examine

    return examine(what, runs_dir, quiet=quiet, as_json=as_json)
