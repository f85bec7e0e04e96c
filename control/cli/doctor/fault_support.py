"""`labrys doctor --faults`: tries which faults work in each environment on this machine.

See `labrys.control.run.fault_trial` for how.
"""

from collections.abc import Iterator, Sequence

import click
import msgspec

from labrys.checkers.fault_kinds import OF_ENVIRONMENTS, fault_kind
from labrys.control.cli.doctor.machine import asked_for
from labrys.control.environments import registry as environments
from labrys.control.environments.backends import LOCAL, backend_of
from labrys.control.nemesis.disks import layer
from labrys.control.nemesis.network.rule_fault import RuleFault
from labrys.control.nemesis.registry import PACKAGES
from labrys.control.run.fault_trial import NODES, try_faults

__all__ = ["NODES", "Row", "print_table", "table"]


class Row(msgspec.Struct, frozen=True):
    """The facts about one fault."""

    fault: str
    mechanism: str
    evidence: str
    undo: str
    environments: dict[str, str | None]
    """By environment: why it does not work there; None: it works."""


def table(names: Sequence[str], hosts: Sequence[str] = ()) -> list[Row]:
    """Try every fault in the environments `names`; takes a second or two for each.

    In ssh on the `hosts`, which are cleaned like those of a test.
    """
    only = backend_of(names[0] if len(names) == 1 else None)
    if not only.has_network:
        return [*_of_messages()]
    found = {name: try_faults(name, hosts) for name in names}
    rows = []
    for kind in OF_ENVIRONMENTS:
        package = PACKAGES[kind]
        mechanism, undo = package.mechanism, package.undo_description
        if only.is_simulated:
            mechanism = fault_kind(kind).simulated_mechanism or mechanism
            undo = fault_kind(kind).simulated_undo or undo
        obstacles = {name: found[name][kind] for name in names}
        rows.append(Row(kind, mechanism, package.evidence, undo, obstacles))
    return rows


def _of_messages() -> Iterator[Row]:
    """Yield the faults that programs written for Maelstrom can have, as real processes."""
    from labrys.control.systems.builtin.maelstrom import Maelstrom

    for kind, package in PACKAGES.items():
        is_offered = package.is_offered(LOCAL.env) and layer.NEED not in package.needs
        if not is_offered or package.refusal(Maelstrom, {}) is not None:
            continue
        words = package.mechanism, package.evidence, package.undo_description
        if issubclass(package, RuleFault) and kind in OF_ENVIRONMENTS:
            words = "a rule of the router", "messages affected", "removing the rule"
        why = environments.obstacle(LOCAL.env) or package.obstacle(LOCAL.env)
        yield Row(kind, *words, {LOCAL.env: why})


def print_table(what: str | None, hosts: Sequence[str] = (), *, as_json: bool) -> int:
    """Print a line for each fault, and below them why some do not work.

    With `what`, only for that environment. Returns 4 if this machine lacks something; faults that
    an environment never supports do not count. Raises UsageError for an unknown environment.
    """
    names = asked_for(what, hosts)
    rows = table(names, hosts)
    if as_json:
        for row in rows:
            click.echo(msgspec.json.encode(row))
    else:
        cells = [("fault", *names, "mechanism", "observed by", "undone by")]
        for row in rows:
            can = ("yes" if row.environments[name] is None else "NO" for name in names)
            cells.append((row.fault, *can, row.mechanism, row.evidence, row.undo))
        widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
        for line in cells:
            padded = (text.ljust(width) for text, width in zip(line, widths, strict=True))
            click.echo("  ".join(padded).rstrip())
        for name in names:
            for reason in dict.fromkeys(row.environments[name] for row in rows):
                if reason is not None:
                    kinds = [row.fault for row in rows if row.environments[name] == reason]
                    click.echo(f"{name}: {', '.join(kinds)}: {reason}")
    lacks = any(
        reason is not None
        and PACKAGES[row.fault].is_offered(name)
        and row.fault not in backend_of(name).refused_faults
        for row in rows
        for name, reason in row.environments.items()
    )
    return 4 if lacks else 0
