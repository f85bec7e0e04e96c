"""A NATS cluster that flushes every write, with the client that labrys has for JetStream."""

from typing import ClassVar

from labrys.control.systems.builtin import nats


class DurableNats(nats.Nats):
    option_defaults: ClassVar = {"version": "2.10.26", "sync": "always"}
