"""The errors by which a client reports an outcome, for both sides of a call.

Alone in a module: the clients' program imports it, and needs nothing else of the simulation.
"""

from typing import Final

from labrys.control.systems._clients.http_answer import NotServedError
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError

OUTCOMES: Final = {
    kind.__name__: kind
    for kind in (UnavailableError, NotServedError, DefiniteError, IndefiniteError)
}
"""By name; subclasses first."""
