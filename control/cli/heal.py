"""`labrys heal`: clean up after runs that died."""

from pathlib import Path

import click

from labrys.control.cli.options import JSON, RUNS_DIR


@click.command()
@RUNS_DIR
@JSON
def heal(runs_dir: Path, as_json: bool) -> int:
    """Remove the nodes and faults that killed runs left behind.

    This includes the ssh hosts of the runs in --runs-dir. Tests that are still running are not
    touched.

    \b
    Example:  labrys heal
    """
    from labrys.control.run.heal.command import heal_and_print

    return heal_and_print(runs_dir, as_json=as_json)
