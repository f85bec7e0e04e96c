"""The name of the iptables chain."""

from labrys.control.nemesis.network._iptables import PLACES

CHAIN = PLACES["answers"].chain
