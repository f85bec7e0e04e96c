"""`labrys stress`: throughput and recovery of three local nodes."""

from pathlib import Path

import click

from labrys.control.cli.options import JSON


@click.command()
@click.option(
    "--entries",
    type=click.IntRange(min=1),
    default=50_000,
    show_default=True,
    help="Number of entries to insert.",
)
@click.option(
    "--batch",
    type=click.IntRange(1, 16_384),
    default=1000,
    show_default=True,
    help="Number of entries per request.",
)
@click.option(
    "--clients",
    type=click.IntRange(1, 64),
    default=4,
    show_default=True,
    help="Number of concurrent clients.",
)
@click.option(
    "--key-bytes",
    type=click.IntRange(8, 256),
    default=16,
    show_default=True,
    help="Key size in bytes.",
)
@click.option(
    "--value-bytes",
    type=click.IntRange(8, 512),
    default=16,
    show_default=True,
    help="Value size in bytes.",
)
@click.option(
    "--repeat",
    type=click.IntRange(min=1),
    default=1,
    show_default=True,
    help="Number of repetitions.",
)
@click.option(
    "--data",
    type=click.Path(path_type=Path, file_okay=False),
    help="Keep the servers' data in this folder, even if every check passes.",
)
@JSON
def stress(repeat: int, data: Path | None, as_json: bool, **load: int) -> int:
    """Measure insert throughput and check that nothing is lost.

    The test runs three servers on this machine. Every server must have every entry, in the same
    order: after the inserts, after a restart, after one server lost its data, and after kill -9.

    \b
    Exit codes: 0 all checks passed, 1 a check failed, 4 the servers cannot run here.

    \b
    Example:  labrys stress
              labrys stress --batch 8000 --repeat 10
    """
    from labrys.control.cli.stress.command import Load, stress_and_print

    return stress_and_print(Load(**load), repeat, data, as_json=as_json)
