"""Faults that need peers which run the same program. With roles they stay within one."""

from typing import Any

from labrys.checkers.fault_kinds import fault_kind
from labrys.control.environments.base import Environment
from labrys.control.nemesis.faults.upgrade import OPTION, Upgrade
from labrys.control.nemesis.package import FaultPackage
from labrys.control.systems.base import System
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.stack import Stack, classes_of


def role_for(package: type[FaultPackage], system: type) -> str | None:
    """Return the first role that supports such a fault; None if it goes to all nodes."""
    classes = classes_of(system)
    if not classes or not fault_kind(package.kind).stays_in_role:
        return None
    supporting = [role for role, its in classes.items() if _supports(its, package)]
    spared = package.spared(system)
    return next(iter([role for role in supporting if role not in spared] or supporting or classes))


def _supports(system: type[ProcessSystem], package: type[FaultPackage]) -> bool:
    if package is Upgrade:  # it is always refused without options
        return OPTION in system.option_names()
    return package.refusal(system, {}) is None


def class_for(package: type[FaultPackage], system: type[ProcessSystem]) -> type[ProcessSystem]:
    """Return the class of the system that has to support a kind of fault."""
    role = role_for(package, system)
    return system if role is None else classes_of(system)[role]


def upgraded_option(system: type[ProcessSystem]) -> str:
    """Return the option of the whole system that an upgrade changes: `version` or `db.version`."""
    role = role_for(Upgrade, system)
    serving = system.serving if issubclass(system, Stack) else None
    return OPTION if role == serving else f"{role}.{OPTION}"


def cluster_for(
    package: type[FaultPackage], env: Environment, system: Any
) -> tuple[Environment, System]:
    """Return the nodes and the system that a kind of fault acts on."""
    role = role_for(package, type(system))
    if role is None or not isinstance(system, Stack):
        return env, system
    return system.parts[role].env, system.parts[role]
