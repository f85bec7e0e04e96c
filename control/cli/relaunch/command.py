"""Chooses where a command starts again, and enters the namespaces of a rootless engine."""

import os
import sys
from collections.abc import Mapping, Sequence
from typing import Any, Final, NoReturn

import click

from labrys.control.base.host import relaunched
from labrys.control.cli.relaunch import container
from labrys.control.environments.docker import engine
from labrys.control.environments.docker.detour import detour
from labrys.control.environments.docker.node_image import ensure_image
from labrys.control.errors import MachineError

_MAIN: Final = "from labrys.control.cli.main import main; main()"


def relaunch(words: Sequence[str], given: Mapping[str, Any]) -> int | None:
    """Run a command line elsewhere, and return its exit code; None if there is no better place.

    `given` has the parsed values of the command's parameters.
    """
    if (way := detour()) is None:
        return None

    def say(line: str) -> None:
        if not given.get("quiet"):
            click.echo(line, err=True)

    if way.entering is None:
        return container.run(words, given, say)
    ensure_image(say)  # The index of packages may be out of reach from the engine's network.
    say("labrys: the engine is rootless, so this command runs in its namespaces")
    _enter(way.entering, words)


def _enter(entering: Sequence[str], words: Sequence[str]) -> NoReturn:
    variables = {relaunched.PLACE: relaunched.ENGINE, "DOCKER_HOST": engine.endpoint()["base_url"]}
    sys.stdout.flush()
    try:
        argv = [*entering, sys.executable, "-P", "-c", _MAIN, *words]
        os.execvpe(argv[0], argv, os.environ | variables)
    except OSError as error:
        raise MachineError(
            f"cannot enter the namespaces of the rootless engine: {entering[0]}: {error.strerror}; "
            "install that program"
        ) from error
