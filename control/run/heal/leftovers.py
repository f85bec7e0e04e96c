"""Removes what dead runs left behind, before a new run begins."""

from collections.abc import Callable

from labrys.control.environments.backends import backend_of


def remove_leftovers(name: str, say: Callable[[str], None]) -> None:
    """Remove what dead runs left in the environment `name`; report what cannot be removed.

    Clusters that were left running on purpose stay. ssh cleans its hosts when it locks them.
    """
    if backend_of(name).uses_docker:
        from labrys.control.run.heal.docker import heal  # the Docker client is slow to import

        for failure in heal(say, spare_finished=True).failures:
            say(f"heal: {failure}")
