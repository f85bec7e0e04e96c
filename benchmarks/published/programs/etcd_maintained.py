"""An etcd cluster whose members get the routine maintenance that etcd's manual describes."""

import shlex
from pathlib import Path

from labrys.control.systems.builtin import etcd


class MaintainedEtcd(etcd.Etcd):
    # A watch cannot resume from a revision that was compacted.
    offers = etcd.Etcd.offers - {"watch"}

    def command(self, node: str) -> list[str]:
        script = str(Path(__file__).with_name("etcd_maintained_service.py"))
        job = shlex.join([self.python(node), script, self.address(node)])
        return ["/bin/sh", "-c", f"{job} & exec {shlex.join(super().command(node))}"]
