"""The revisions of a database: releases in the package index, or commits of a repository."""

from collections.abc import Mapping, Sequence
from typing import Any, Protocol

import msgspec

from labrys.control.base.choices import check_choice
from labrys.control.errors import UsageError
from labrys.control.spec.spec import Spec
from labrys.control.systems.registry import fetch, find_system
from labrys.control.systems.user_code.file_names import short_name


class Revisions(Protocol):
    """Revisions that can be tested."""

    noun: str
    """The word for one of them."""
    sought: str
    """The words for the one that is searched."""
    names: Sequence[str]
    """In order, the good end first."""

    def prepare(self, name: str, spec: Spec) -> Spec:
        """Install or build a revision and return its test. Raises LabrysError if it cannot."""


class Releases:
    """The releases of a system that has the option `version`."""

    noun = "release"

    def __init__(self, span: str, fields: Mapping[str, Any]) -> None:
        """List the releases of GOOD..BAD, in which either end may be the older one.

        Raises UsageError and MachineError.
        """
        first, last = ends(span, "--version", "0.3.10..0.3.17")
        name = fields.get("system", Spec().system)
        system = find_system(name)
        known = system.releases() if "version" in system.option_defaults else ()
        if not known:
            raise UsageError(
                f"--version: {short_name(name)} does not list its releases; a custom system needs "
                "a `version` option, and either `pypi_package` or a `releases` method"
            )
        for end in (first, last):
            noun = f"release of {short_name(name)}"
            check_choice(noun, end, known, where="--version", list_all=True)
        if first == last:
            raise UsageError(f"--version {span}: name two different releases")
        is_newer_bad = known.index(first) < known.index(last)
        self.sought = "first bad release" if is_newer_bad else "last bad release"
        in_order = known if is_newer_bad else known[::-1]
        self.names: Sequence[str] = in_order[in_order.index(first) : in_order.index(last) + 1]

    def prepare(self, name: str, spec: Spec) -> Spec:
        options = {**spec.system_options, "version": name}
        fetch(spec.system, spec.env, options)
        return msgspec.structs.replace(spec, system_options=options)


def ends(span: str, flag: str, example: str) -> tuple[str, str]:
    """Return both ends of `A..B`. Raises UsageError."""
    first, dots, last = span.partition("..")
    if not (first and dots and last) or last.startswith("."):
        raise UsageError(f"{flag} {span}: write GOOD..BAD, e.g. {flag} {example}")
    return first, last
