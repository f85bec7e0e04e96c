"""The maintenance that etcd's manual asks its operators for."""

from contextlib import closing
from itertools import cycle
from typing import ClassVar, Final

from labrys.control.systems.builtin.etcd import Etcd
from labrys.control.systems.builtin.etcd_revisions.gateway import COMPACTED, Gateway
from labrys.control.systems.user_code.own_fault import Fault
from labrys.workloads.client import DefiniteError

_TIMEOUT_S: Final = 5.0
_KEPT: Final = (0, 5, 1, 20, 0, 2, 50)
"""How many revisions successive compactions leave."""


class _Command(Fault):
    system: Etcd

    def gateway(self, node: str) -> closing[Gateway]:
        return closing(Gateway(node, self.system.url(node), _TIMEOUT_S, self.system.known))


class Compact(_Command):
    """Discards the old revisions of all keys."""

    _breaks: ClassVar = {"watch": "a watch cannot be resumed once its revisions are compacted"}

    def __init__(self, system: Etcd) -> None:
        super().__init__(system)
        self._kept = cycle(_KEPT)

    def apply(self, node: str) -> None:
        """Compact up to a recent revision, and wait until the member has deleted the records."""
        with self.gateway(node) as etcd:
            known, status = etcd.known, etcd.post("maintenance/status", {})
            revision = max(1, int(status["header"]["revision"]) - next(self._kept))
            with known.lock:
                known.may_be_compacted = max(known.may_be_compacted, revision)
            try:
                etcd.post("kv/compaction", {"revision": revision, "physical": True})
            except DefiniteError as error:
                if error.code != COMPACTED:  # Another member may have been faster.
                    raise
            with known.lock:
                known.compacted = max(known.compacted, revision)


class Defragment(_Command):
    """Lets a member copy its database into a new file, without the free pages."""

    def apply(self, node: str) -> None:
        """Wait until the member has replaced the file."""
        with self.gateway(node) as etcd:
            etcd.post("maintenance/defragment", {})


FAULTS: Final = (Compact, Defragment)
