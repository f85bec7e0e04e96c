"""Runs labrys, and appends one letter to a file for each piece of work, in whichever process.

    python benchmarks/_measuring/counting.py FILE PLACE hunt --system ./shop.py

Unless PLACE is 0, every seed is drawn like the seed at that place of a lap. This file imports
nothing from `benchmarks`, so that the labrys of another commit can run it.
"""

import os
import sys
from collections.abc import Callable
from typing import Any, Final

SET_UP, START, OPERATION, RUN, FINDING = b"u", b"s", b"o", b"r", b"!"
_FLAGS: Final = os.O_WRONLY | os.O_APPEND | os.O_CREAT


def _count_into(path: str) -> None:
    from labrys.control.clients.interpreter import Interpreter
    from labrys.control.experiments.player import Player
    from labrys.control.run.deployment.deployment import Deployment
    from labrys.control.sim.kernel.tcp import CLIENTS
    from labrys.control.sim.programs.machine import OwnMachine

    def note(letters: bytes) -> None:
        file = os.open(path, _FLAGS)  # A fork may close the descriptors that it has inherited.
        os.write(file, letters)
        os.close(file)

    def count(owner: type, name: str, letters_of: Callable[..., bytes]) -> None:
        method = getattr(owner, name)

        def counted(*args: Any, **keywords: Any) -> Any:
            result = method(*args, **keywords)
            note(letters_of(result, *args))
            return result

        setattr(owner, name, counted)

    count(Deployment, "boot", lambda *_: SET_UP)
    count(OwnMachine, "_begin_life", lambda _, machine: START * (machine.name != CLIENTS))
    count(Interpreter, "_begin", lambda _, __, op: OPERATION * op.is_client)
    count(Player, "play", lambda run, *_: RUN + FINDING * (run.results.verdict == "invalid"))


def _repeat_place(place: int) -> None:
    from labrys.control.hunt import swarm
    from labrys.control.hunt.strategies import table

    swarm.lap_and_place = table.lap_and_place = lambda seed: (seed, place - 1)


if __name__ == "__main__":
    from labrys.control.cli.main import main

    _count_into(sys.argv[1])
    if int(sys.argv[2]):
        _repeat_place(int(sys.argv[2]))
    sys.exit(main(sys.argv[3:]))
