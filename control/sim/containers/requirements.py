"""What simulated containers need from this machine, beside the native kernel."""

import errno
from functools import cache

from labrys.control.base.temporary import MEMORY, temporary_folder
from labrys.control.sim.native import requirements
from labrys.control.spec.compose import trees


@cache
def obstacle() -> str | None:
    """Return why containers cannot be simulated on this machine, with the fix, or None."""
    reason = requirements.obstacle()
    try:
        with temporary_folder("attributes", MEMORY) as folder:
            trees.set_owner(folder, trees.ROOT)
    except OSError as error:
        lacks = f"{MEMORY} has no extended attributes, which need Linux 6.6 or newer"
        reason = reason or (lacks if error.errno == errno.ENOTSUP else str(error))
    return reason and f"{reason}; use --env docker to test real containers"
