"""Messages that arrive out of order."""

from labrys.control.nemesis.network import net
from labrys.control.nemesis.network.message_fault import MessageFault


class Reorder(MessageFault):
    """Holds some messages back, so that later ones overtake them."""

    kind = _net_kind = net.Shuffle.kind
    start_f = "start-reordering"
    stop_f = "stop-reordering"
    mechanism = "the router holds messages back"
    evidence = "messages delivered out of order"
    _rule_type = net.Shuffle
    _how = "out of order,"
