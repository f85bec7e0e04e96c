"""A migration damages documents. The test keeps a log, to which the fault writes too."""

import logging

import hosts

from labrys.system import Fault

log = logging.getLogger("migrated")
log.addHandler(logging.FileHandler(__file__ + ".log"))


class Migrated(hosts.Hosts):
    survives_faults = ("pause", "migrate")


class Migrate(Fault):
    def apply(self, node):
        log.warning("migrating %s", node)
        with self.client(node) as client:
            client.call("PUT", "/k0", {"host": None})
