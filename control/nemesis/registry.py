"""The class of each kind of fault.

A row of `labrys.checkers.fault_kinds` registers a kind, and its name says where the class is:
`slow-cpu` is `SlowCpu` in `faults/slow_cpu.py`.
"""

from collections.abc import Mapping
from importlib import import_module
from typing import Final

from labrys.checkers.fault_kinds import KINDS
from labrys.control.errors import UsageError
from labrys.control.nemesis import faults
from labrys.control.nemesis.faults.own import package_of
from labrys.control.nemesis.package import FaultPackage
from labrys.control.systems.registry import faults_in_file_of


def _class_of(kind: str) -> type[FaultPackage]:
    module = import_module(f"{faults.__name__}.{kind.replace('-', '_')}")
    package: type[FaultPackage] = getattr(module, kind.title().replace("-", ""))
    return package


PACKAGES: Final[Mapping[str, type[FaultPackage]]] = {kind: _class_of(kind) for kind in KINDS}
"""The built-in kinds."""

RESERVED: Final = frozenset(
    {
        *("partition", "flap", "reset", "loss", "delay", "bandwidth", "answers", "kill", "pause"),
        *("restart-storm", "slow-cpu", "oom", "freeze", "clock", "disk", "power", "corrupt"),
        *("leadership", "membership", "upgrade"),
    }
)
"""The names that a user's fault cannot have. Do not add to them, because system files may use any
other name. Such a fault takes the place of the built-in one."""


def packages_for(system: str) -> Mapping[str, type[FaultPackage]]:
    """Return all kinds of faults by name, whether built in or from the system's own file.

    Raises UsageError.
    """
    own = faults_in_file_of(system)
    for kind in own:
        if kind in RESERVED:
            raise UsageError(
                f"{system}: fault {kind!r}: a built-in fault already has this name; choose another "
                "name"
            )
    if not own:
        return PACKAGES
    return {**PACKAGES, **{kind: package_of(kind, fault) for kind, fault in own.items()}}
