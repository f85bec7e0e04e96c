"""A store of links, whose arguments, responses and logs look like credentials."""

import os
from pathlib import Path

from labrys.system import JsonClient, ProcessSystem, Workload, creates, query

SERVICE = Path(__file__).with_name("lookalike_service.py")
# Put together here, so that they are not in the text of this file.
LINKS = [f"https://{name}:{name[::-1] * 3}@hooks.example/?token={name}-1" for name in ("ann", "bo")]


class Links(ProcessSystem):
    only_nodes = 1
    option_defaults = {"bug": "none", "token_refresh": "never", "password": ""}  # noqa: RUF012
    crash_logs = (r"authorization: corrupt\w+",)

    def install(self, node):
        self.upload(node, {SERVICE.name: SERVICE.read_bytes()})

    def command(self, node):
        return [self.python(node), SERVICE.name, self.options["bug"]]

    def client(self, node, access):
        return Client(self.url(node), access.timeout_s)


class Client(JsonClient):
    @creates(link=os.environ.get("SECRET_LINKS", "").split() or LINKS)
    def register(self, key, link):
        self.call("PUT", f"/{key}", link)

    @query
    def header(self, key):
        return self.call("GET", f"/{key}", refusals={404: "not-found"})


class Link:
    def __init__(self, link):
        self.size = len(link)

    def header(self):
        return f"Bearer size-{self.size}"


WORKLOAD = Workload.of(Client, model=Link)
