"""Each seed chooses the configuration of the service. The even ones have a bug."""

import hosts


class Seeded(hosts.Hosts):
    def command(self, node):
        return [*super().command(node)[:-1], "none" if self.seed % 2 else "splits-hosts"]
