"""The time limits that `lifecycle` defines and passes down to the parts of a run."""

from typing import NamedTuple


class Timeouts(NamedTuple):
    """Each field has the meaning of the constant with the same name in `lifecycle`."""

    healthy_s: float
    sleepers_s: float
    final_s: float
    end_s: float
    client_margin_s: float
