"""The findings of a hunt, grouped by their cause."""

import shlex
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

import msgspec

from labrys.checkers.text import counted
from labrys.control.experiments.causes.needed_faults import FINDINGS_MAX, can_be_narrowed
from labrys.control.hunt.trial import Hunted
from labrys.control.judging.failures.causes import always_together
from labrys.control.judging.failures.conclusion import from_current_folder
from labrys.control.judging.failures.names import ERROR, is_among
from labrys.control.spec.spec import Spec


class Group(msgspec.Struct, frozen=True):
    """The seeds that failed in one way. A seed that failed in several is in each."""

    name: str
    """With its cause, if experiments have found one."""
    failure: str
    """The name without that."""
    seeds: frozenset[int]
    is_set_aside: bool
    smallest: Hunted
    """The seed with the fewest faults, and then operations."""

    def facts(self) -> dict[str, Any]:
        """Return it as JSON values."""
        run = self.smallest
        return {
            "name": self.name,
            "count": len(self.seeds),
            "is_set_aside": self.is_set_aside,
            "smallest": {
                "why": run.failures[self.failure],
                **{f: getattr(run, f) for f in ("seed", "faults", "operations", "rerun")},
            },
        }

    def is_hidden_by(self, given: str) -> bool:
        """Whether a name after `--set-aside` covers it."""
        return self.smallest.accepted_as.get(self.failure) == given or is_among(self.name, [given])

    def lines(self, just_said: str = "") -> Iterator[str]:
        """Yield it for people, without its sentence if that was `just_said`."""
        run, seeds = self.smallest, counted(len(self.seeds), "seed")
        yield (
            f"  {self.name}  {seeds}{', set aside' * self.is_set_aside}; "
            f"smallest: seed {run.seed}, {counted(run.faults, 'fault')}, "
            f"{counted(run.operations, 'operation')}"
        )
        if run.failures[self.failure] not in just_said:
            yield f"    {run.failures[self.failure]}"
        if self.is_set_aside:
            return
        if run.path is not None and not is_among(self.name, [ERROR]):
            which = ["--failure", self.failure] if len(run.failures) > 1 else []
            yield f"    {shlex.join(['labrys', 'shrink', from_current_folder(run.path), *which])}"


def groups_of(failed: Iterable[Hunted], set_aside: Sequence[str]) -> list[Group]:
    """Return the groups: the new ones first, and of those the largest."""
    groups = [
        Group(
            name,
            failure,
            frozenset(each.seed for each in seeds),
            is_among(failure, set_aside) or all(failure in each.accepted_as for each in seeds),
            next((each for each in seeds if failure not in each.accepted_as), seeds[0]),
        )
        for failure, all_seeds in _by_failure(failed).items()
        for name, seeds in _by_cause(failure, all_seeds).items()
    ]
    return sorted(groups, key=lambda group: (group.is_set_aside, -len(group.seeds), group.name))


def _by_failure(failed: Iterable[Hunted]) -> dict[str, list[Hunted]]:
    """Return the seeds with each failure, the smallest one first."""
    found: dict[str, list[Hunted]] = {}
    for hunted in sorted(failed, key=lambda each: (each.faults, each.operations, each.seed)):
        for name in hunted.failures:
            found.setdefault(name, []).append(hunted)
    return found


def _by_cause(failure: str, seeds: Sequence[Hunted]) -> dict[str, list[Hunted]]:
    """Split the seeds of one failure by their narrow names.

    Seeds that were not examined join the others if those all agree, and are all new or all known.
    """
    names = {each.narrow_names[failure] for each in seeds if failure in each.narrow_names}
    are_alike = len({failure in each.accepted_as for each in seeds}) == 1
    otherwise = names.pop() if len(names) == 1 and are_alike else failure
    found: dict[str, list[Hunted]] = {}
    for hunted in seeds:
        found.setdefault(hunted.narrow_names.get(failure, otherwise), []).append(hunted)
    return found


def to_examine(findings: Sequence[Hunted], spec: Spec) -> list[Hunted]:
    """Return the findings whose causes should be looked for.

    The smallest seed of each failure comes first. Then comes the largest one, if it may turn out to
    show another bug with the same name.
    """
    new = [group for group in groups_of(findings, ()) if not group.is_set_aside]
    seeds = _by_failure(findings)
    largest = [seeds[g.failure][-1] for g in new if can_be_narrowed(spec, g.failure)]
    due = dict.fromkeys(hunted.seed for hunted in (*(group.smallest for group in new), *largest))
    # The first run has the number of the first seed.
    return [hunted for seed in [*due][:FINDINGS_MAX] for hunted in findings if hunted.seed == seed]


def known_bug_lines(groups: Sequence[Group], known: Iterable[str]) -> Iterator[str]:
    """Yield the narrower names for the bugs that a project has accepted."""
    for name in known:
        if narrower := [group.name for group in groups if group.name != group.failure == name]:
            yield f"the known bug {name} can hide other bugs too; narrower: {', '.join(narrower)}"


def group_lines(
    groups: Sequence[Group], set_aside: Sequence[str], just_said: str = ""
) -> Iterator[str]:
    """Yield the groups for people, and how to hunt past them. Failures that only ever came
    together most likely have one cause, and are told as one."""
    if groups:
        yield "failures by cause:"
    for is_set_aside in (False, True):
        by_name = {group.name: group for group in groups if group.is_set_aside == is_set_aside}
        for first, *others in always_together({name: its.seeds for name, its in by_name.items()}):
            yield from by_name[first].lines(just_said)
            if others:
                yield f"    always with {', '.join(others)}"
            for name in others if is_set_aside else ():  # each may hide a bug of its own
                yield f"    {by_name[name].smallest.failures[by_name[name].failure]}"
    for name in set_aside:
        hidden = [group.name for group in groups if group.is_hidden_by(name)]
        if not hidden:
            yield f"set aside, but in no seed: {name}"
        elif hidden != [name]:
            yield f"--set-aside {name} can hide other bugs too; narrower: {_flags(hidden)}"
    if new := [group.name for group in groups if not group.is_set_aside]:
        yield f"to look for other failures: {_flags([*set_aside, *new])}"


def _flags(names: Iterable[str]) -> str:
    return shlex.join(word for name in names for word in ("--set-aside", name))
