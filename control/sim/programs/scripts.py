"""Runs the scripts of simulated nodes, which are real processes in real time."""

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from threading import Event
from typing import Final

from labrys.control.environments.view.view import View

_OF_CONTAINERS: Final = (
    *("chown", "dac_override", "fowner", "fsetid", "kill"),
    *("setfcap", "setgid", "setpcap", "setuid", "sys_chroot"),
)
"""The capabilities that a script keeps: those of a Docker container that concern its own files."""
_AS_IN_CONTAINER: Final = (
    "mount -o remount,bind,ro /proc && exec setpriv "
    f'--bounding-set=-all,+{",+".join(_OF_CONTAINERS)} "$@"'
)
"""Keeps root from changing this machine's kernel settings, clock and firewall."""
are_all_offline: Final = Event()


@contextmanager
def offline(is_wanted: bool) -> Iterator[None]:
    """Keep even the scripts of `install` off the network, also in forked processes."""
    if is_wanted:
        are_all_offline.set()
    try:
        yield
    finally:
        are_all_offline.clear()


def command_before(view: View, *, has_network: bool) -> Sequence[str]:
    """Return the command that runs a script in the view, apart from this machine's processes."""
    apart = ["unshare", "--ipc", "--uts", "--pid", "--kill-child", "--mount-proc"]
    apart += [] if has_network else ["--net"]
    limits = ("/bin/sh", "-c", _AS_IN_CONTAINER, "sh") if os.geteuid() == 0 else ()
    return ("nsenter", *view.nsenter_options, *apart, *limits)
