"""An accepted job runs at most once, and eventually it does run."""

from tiny_system import TinySystem

from labrys.system import JsonClient, creates, eventually, invariant


class Jobs(JsonClient):
    @creates
    def submit(self):
        return self.call("POST", "/jobs")["id"]

    @invariant
    def at_most_once(self, key):
        job = self.call("GET", f"/jobs/{key}", refusals={404: "not-found"})
        assert job["runs"] <= 1

    @eventually
    def is_done(self, key):
        job = self.call("GET", f"/jobs/{key}", refusals={404: "not-found"})
        assert job["runs"] >= 1


class Queue(TinySystem):
    program = "jobs_service.py"
    bug_names = ("twice", "lost")

    def client(self, node, access):
        return Jobs(self.url(node), access.timeout_s)
