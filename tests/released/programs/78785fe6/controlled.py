"""A correct service, and a fault that shows that the test would notice lost data."""

import hosts

from labrys.system import Fault


class Controlled(hosts.Hosts):
    backed_up = ("*/*/segment-*",)  # not logs of text, but what a backup has to copy

    def install(self, node):
        super().install(node)
        self.upload(node, {"backup.txt": "\n".join(self.backed_up).encode()})


class Erase(Fault):
    def apply(self, node):
        self.system.kill(node)
        self.system.run(node, f"rm -f {self.system.home(node)}/state.db*")

    def undo(self, node):
        pass
