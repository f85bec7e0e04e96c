"""The name of the iptables chain."""

from labrys.control.nemesis.network.iptables import PLACES

CHAIN = PLACES["loss"].chain
