"""The roles that a kind of fault leaves alone, unless a test names them as its targets."""

from collections.abc import Callable

from labrys.control.systems.roles.stack import Stack


def spared_roles(system: type, kind: str, is_survived_by: Callable[[type], bool]) -> frozenset[str]:
    """Return these roles. `is_survived_by` asks the `survives_faults` of a role's class.

    That of the serving role speaks for the whole system, so it spares no single role.
    """
    if not issubclass(system, Stack):
        return frozenset()

    def is_spared(name: str) -> bool:
        role = system.roles[name]
        if role.once or role.faults is not None:
            return role.once or kind not in (role.faults or ())
        return name != system.serving and not is_survived_by(system.classes[name])

    return frozenset(filter(is_spared, system.roles))
