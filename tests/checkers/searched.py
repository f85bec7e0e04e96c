"""Histories for the search."""

import random

from tests.checkers.generate import mutated, simulated
from tests.checkers.oracle import Act


def medium(rng: random.Random) -> tuple[list[Act], int]:
    """A simulated register with many read-modify-writes and few values, often spoilt."""
    values = rng.randint(2, 5)
    acts = simulated(
        rng,
        rng.randint(10, 60),
        rng.randint(2, 6),
        values=values if rng.random() < 0.8 else None,
        crash_rate=rng.choice([0, 0, 0.05, 0.15]),
        mix=rng.choice([(1, 1, 1), (1, 1, 4), (2, 1, 2)]),
        smart=0.6,
    )
    return (mutated(rng, acts, values) if rng.random() < 0.5 else acts), values


def crashed(rng: random.Random) -> tuple[list[Act], int]:
    """The same with so many crashed updates that later reads and cas need some of them."""
    acts = simulated(rng, 28, rng.randint(2, 5), values=5, crash_rate=0.4, mix=(1, 1, 3), smart=1)
    return (mutated(rng, acts, 5) if rng.random() < 0.5 else acts), 5
