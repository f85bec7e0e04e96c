"""The system file for tickets_service.py, with one workload for each form of promise."""

from pathlib import Path
from typing import ClassVar

from labrys.system import (
    DefiniteError,
    JsonClient,
    ProcessSystem,
    Workload,
    creates,
    eventually,
    invariant,
    operation,
    query,
)

REFUSALS = {404: "not-found", 503: "busy"}


class Store(JsonClient):
    def show(self, key):
        return self.call("GET", f"/{key}", refusals=REFUSALS)

    def put(self, key, value):
        self.call("PUT", f"/{key}", value, refusals=REFUSALS)

    def get(self, key):
        try:
            return self.show(key)["value"]
        except DefiniteError as error:
            if error.code != "not-found":
                raise


class Opening(Store):
    @creates
    def open_ticket(self, key):
        self.put(key, "open")

    @operation
    def punch(self, key):
        self.call("POST", f"/{key}", refusals=REFUSALS)


class Counts(Opening):
    @query
    def count(self, key):
        return self.show(key)["count"]


class Ticket:
    count = 0

    def punch(self):
        self.count += 1


class Totals(Opening):
    @invariant
    def adds_up(self, key):
        ticket = self.show(key)
        assert ticket["count"] == ticket["total"]


class Lookups(Opening):
    @invariant
    def is_open(self, key):
        assert self.get(key) == "open"


class Audits(Opening):
    @invariant
    def all_add_up(self):
        assert all(ticket["count"] == ticket["total"] for ticket in self.show(""))


class Mails(Opening):
    @eventually
    def is_mailed(self, key):
        assert self.show(key)["is_mailed"]


COUNTS = Workload.of(Counts, model=Ticket)
TOTALS, LOOKUPS, AUDITS, MAILS = map(Workload.of, (Totals, Lookups, Audits, Mails))


class Tickets(ProcessSystem):
    only_nodes = 1
    offers = frozenset({"get", "put"})
    option_defaults: ClassVar = {"settings": "{}", "client": "Store"}

    def install(self, node):
        source = Path(__file__).with_name("tickets_service.py")
        self.upload(node, {"service.py": source.read_bytes()})

    def command(self, node):
        return [self.python(node), "service.py", self.options["settings"]]

    def client(self, node, access):
        return globals()[self.options["client"]](self.url(node), access.timeout_s)
