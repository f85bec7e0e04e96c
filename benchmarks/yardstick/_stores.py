"""The stores and their bugs: the folders beside this file, and two systems of labrys."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final, NamedTuple

import yaml
from benchmarks.bugs import FLAGS

from labrys.node.bugs import BUGS

HERE: Final = Path(__file__).parent
RAFTKV: Final = "raftkv"
ETCD: Final = "etcd"
BUILT_IN: Final = {RAFTKV: tuple(BUGS), ETCD: ("3.5.1",)}
"""With the names of their bugs. That of etcd is a release, and has no script."""
GROUPS: Final = ("tuned", "held-out", "set-aside")
"""A bug is for tuning unless held-out.txt or set-aside.txt lists it."""


class Bug(NamedTuple):
    """One switch of one store."""

    store: str
    name: str
    group: str
    """One of `GROUPS`."""

    def __str__(self) -> str:
        return f"{self.store}/{self.name}"

    @property
    def script(self) -> Path:
        """The spec of a run that shows it."""
        return HERE / self.store / "bugs" / f"{self.name}.yaml"

    @property
    def flags(self) -> list[str]:
        """What switches it on."""
        if self.store == RAFTKV:
            return ["--bug", self.name, *FLAGS.get(self.name, ())]
        return ["--system-option", f"{_switch(self.store)}={self.name}"]


def stores() -> list[str]:
    """Return the names of the stores that have a folder here."""
    return sorted(path.parent.name for path in HERE.glob("*/system.py"))


def system(store: str) -> str:
    """Return what `--system` takes."""
    return store if store in BUILT_IN else str(HERE / store / "system.py")


def with_bug(store: str, spec: Mapping[str, Any], name: str | None) -> dict[str, Any]:
    """Return a spec for this bug of a store, or for none, whatever it said before."""
    spec = {**spec, "system": system(store)}
    if store == RAFTKV:
        return {**spec, "bug": name}
    options = {**spec.get("system_options", {}), _switch(store): name}
    return {**spec, "system_options": {key: one for key, one in options.items() if one is not None}}


def bugs_of(store: str) -> list[Bug]:
    """Return the bugs of a store."""
    if store in BUILT_IN:
        return [Bug(store, name, "tuned") for name in BUILT_IN[store]]
    names = sorted(path.stem for path in (HERE / store / "bugs").glob("*.yaml"))
    groups = {
        line: group
        for group in GROUPS
        if group != "tuned"
        for line in (HERE / f"{group}.txt").read_text().splitlines()
    }
    return [Bug(store, name, groups.get(f"{store}/{name}", "tuned")) for name in names]


def without_script() -> dict[str, str]:
    """Return the bugs of raftkv that no script shows to clients, each with the reason."""
    reasons: dict[str, str] = yaml.safe_load((HERE / RAFTKV / "without-script.yaml").read_text())
    return reasons


def _switch(store: str) -> str:
    return "version" if store == ETCD else "flaw"
