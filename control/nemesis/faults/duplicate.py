"""Messages that arrive twice."""

from labrys.control.nemesis.network import net
from labrys.control.nemesis.network.message_fault import MessageFault


class Duplicate(MessageFault):
    """Delivers some messages a second time."""

    kind = _net_kind = net.Double.kind
    start_f = "start-duplicating"
    stop_f = "stop-duplicating"
    mechanism = "the router delivers a copy"
    evidence = "messages delivered twice"
    _rule_type = net.Double
    _how = "again,"
