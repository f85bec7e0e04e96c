"""A service with a log file, and a fault that changes the files of its node."""

import app_base

from labrys.system import Fault, creates, invariant


class Filed(app_base.App):
    log_files = ("*.log",)
    crash_logs = ("inconsistent role table",)
    survives_faults = ("pause", "clean-up")

    def client(self, node, access):
        return Client(self.url(node), access.timeout_s)


class Client(app_base.Documents):
    @creates
    def write(self, key):
        self.call("PUT", f"/{key}", {"text": key})

    @invariant
    def is_kept(self, key):
        assert self._get(key) == {"text": key}


class CleanUp(Fault):
    """The nightly job, whose pattern is too wide."""

    def apply(self, node):
        self.system.kill(node)
        self.system.run(node, f"rm -f {self.system.home(node)}/*.db*")
