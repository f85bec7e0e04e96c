"""What `labrys.control.systems.in_containers` had."""

from labrys.control.systems.process_system import ProcessSystem


def in_containers(system: type[ProcessSystem], *, exist: bool) -> type[ProcessSystem]:
    """Return the system for containers: each one works there, by their supervisor."""
    facts = {"__module__": system.__module__, "data_outlives_runs": True}
    return type(system.__name__, (system,), facts) if exist else system
