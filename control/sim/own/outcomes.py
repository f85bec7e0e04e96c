"""The errors by which a client reports an outcome, for both sides of a call."""

from labrys.control.systems._clients.relayed import OUTCOMES as OUTCOMES
