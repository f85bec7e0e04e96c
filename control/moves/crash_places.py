"""Chooses the file operation at which a move crashes a node.

A place is an operation together with the one before it. The crashes of a run go through the places
in turn. Nothing is carried over from other runs, so that each seed can be repeated alone.
"""

import random
from collections import Counter
from typing import Final

from labrys.control.migrations.specs import migrated_place
from labrys.control.nemesis.disks.places import CAN_TEAR, without_numbers
from labrys.control.nemesis.timing.moves.moves import ANY_PLACE, RARE_PLACE, Move

_CHANCE: Final = 0.3
"""That a crash falls at a place that has had none, when a move passes it for the first time. It is
larger if only a few such places are left."""
_TEAR_CHANCE: Final = 0.8
"""The same for a flush that can be torn, which only some moves pass."""
_IN_DRAFT: Final = 0.2
"""The factor for a place within a file that will be renamed, whose content rarely matters yet."""
_RARE_SHARE: Final = 0.25
_DAILY_SHARE: Final = 0.5
"""A file is rare if fewer moves than the first share write to it. Above the second it is a log."""
_RARE_PLACES: Final = 8
"""A guess at the number of places in a snapshot. Each of them is equally likely to be chosen."""


class CrashPlaces:
    """What the nodes of one run have done with their files."""

    def __init__(self) -> None:
        self._moves = 0
        self._written: Counter[str] = Counter()
        """By file: in how many moves it was written."""
        self._drafts: set[str] = set()
        """The files that have been renamed."""
        self._crashes: dict[str, int] = {}
        """By each place that a move could have chosen: how many crashes it has had."""
        self._last: dict[object, str] = {}
        """By process: its last operation."""
        self._move = Move()
        self.begin(self._move)

    def begin(self, move: Move) -> None:
        """Begin another move."""
        if not self._move.sees_files:
            self._last.clear()
        self._move, self._rng = move, random.Random(move.draw)
        self._moves += 1
        self._written_now: set[str] = set()
        self._passed: set[tuple[str, str]] = set()
        self._at_rare_work: set[object] = set()
        """The processes that have written to a rare file."""
        self._rare_left = self._rng.randint(1, _RARE_PLACES * (1 if move.file_of else 2))

    def has_written(self, name: str) -> None:
        """Note a write. These are reported in every move."""
        if name not in self._written_now:
            self._written_now.add(name)
            self._written[without_numbers(name)] += 1

    def is_rare(self, process: object, verb: str, name: str) -> bool:
        """Whether an operation is part of rare work, such as a snapshot, and not of the log."""
        share = self._written[without_numbers(name)] / self._moves
        if verb in ("create", "truncate", "write") and share < _RARE_SHARE:
            self._at_rare_work.add(process)
        is_routine = verb in ("write", "flush") and share > _DAILY_SHARE
        return process in self._at_rare_work and not is_routine

    def chosen(
        self, process: object, role: str | None, verb: str, name: str, *, can_tear: bool
    ) -> str | None:
        """Note an operation that is about to begin; return its place if the crash falls there.

        It never does without a `role`.
        """
        file, verb = without_numbers(name), "create" if verb == "truncate" else verb
        last, is_rare = self._last.get(process), self.is_rare(process, verb, name)
        self._last[process] = operation = f"{verb} {file}".strip()
        if verb == "rename":
            self._drafts.add(file)
        place = f"before {operation}{f' {CAN_TEAR}' * can_tear}, after {last}"
        if last is None or role is None or (place, role) in self._passed:
            return None
        wanted = self._move.until_file
        if wanted == RARE_PLACE:
            if not is_rare:
                return None
            self._rare_left -= 1
            is_chosen = not self._rare_left
        elif wanted == ANY_PLACE:
            is_in_draft = file in self._drafts and last.endswith(f" {file}")
            is_chosen = self._rng.random() < self._chance(place, is_in_draft=is_in_draft)
        else:
            is_chosen = place in (wanted, migrated_place(wanted or ""))
        self._passed.add((place, role))
        self._crashes[place] = self._crashes.get(place, 0) + is_chosen
        return place if is_chosen else None

    def _chance(self, place: str, *, is_in_draft: bool) -> float:
        untried = sum(not crashes for crashes in self._crashes.values())
        chance = max(_CHANCE, 1 / max(untried, 2))
        if is_in_draft:
            chance *= _IN_DRAFT
        elif CAN_TEAR in place:
            chance = _TEAR_CHANCE
        return chance / (1 + self._crashes.get(place, 0)) ** 2
