"""What the benchmarks of applications share: their options, and what they install."""

import argparse
import os
from collections.abc import Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from benchmarks._measuring import page
from benchmarks._measuring.command_line import add_seed_options, positive
from benchmarks._measuring.rig import Labrys, rigs

PROGRAMS: Final = Path(__file__).with_name("programs")
BOOKING: Final = Path(__file__).parents[2] / "docs/examples/booking"


def parsed(
    arguments: Sequence[str], module: str, about: str | None, names: Collection[str], cpu_s: int
) -> argparse.Namespace:
    """Return the options of a benchmark that has applications with these names."""
    parser = argparse.ArgumentParser(
        prog=f"python -m {module}",
        description=about,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("names", nargs="*", metavar="NAME", help=f"{', '.join(names)} (default: all)")
    add("--cpu-seconds", type=positive, default=cpu_s, metavar="S", help="default: %(default)s")
    add_seed_options(parser, 1)
    page.add_write_option(parser)
    options = parser.parse_args(arguments)
    page.refuse_beside_write(parser, options, "before")
    if unknown := {*options.names} - {*names}:
        parser.error(f"no such application: {', '.join(sorted(unknown))}")
    options.names = options.names or [*names]
    return options


@contextmanager
def installed(options: argparse.Namespace) -> Iterator[list[Labrys]]:
    """Yield the versions of labrys that are compared, with the images that they need."""
    with TemporaryDirectory(prefix="applications-") as folder, ExitStack() as stack:
        if "compose" in options.names:
            stack.enter_context(_stand_in_images(Path(folder)))
        yield rigs(options.before, Path(folder))


@contextmanager
def _stand_in_images(folder: Path) -> Iterator[None]:
    """Let the compose file use images that are made from this machine's packages."""
    from tests.containers import compose_command, images

    compose_command.put_on_path()
    with ExitStack() as stack:
        for variable, build in ("POSTGRES_IMAGE", images.postgres), ("PYTHON_IMAGE", images.python):
            (folder / variable).mkdir()
            os.environ[variable] = stack.enter_context(contextmanager(build)(folder / variable))
        earlier = {*images.built_from(os.environ["PYTHON_IMAGE"])}
        yield
        if built := {*images.built_from(os.environ["PYTHON_IMAGE"])} - earlier:
            images.docker("rmi", "-f", *built)
