"""Proves before the first network fault that no cut between the hosts cuts labrys off.

labrys spares the SSH ports where it sees the need. It cannot see every way, such as a proxy or a
VPN on one of the hosts. So all hosts drop each other's packets for a moment, and must still answer.
Each host ends this trial by itself if labrys does not.
"""

import shlex
from collections.abc import Collection
from typing import Final

from labrys.control.environments.base import Environment, check, on_nodes
from labrys.control.environments.ssh.footprint import TRIAL_CHAIN
from labrys.control.errors import ClusterError, MachineError

_ENDS_AFTER_S: Final = 10
"""Short enough for a connection to survive."""
_TIMEOUT_S: Final = 40.0
_IPTABLES: Final = "iptables -w 5"
_REMOVE: Final = "; ".join(
    f"{_IPTABLES} {words} {TRIAL_CHAIN}" for words in ("-D INPUT -j", "-F", "-X")
)


def assert_reachable_when_cut(env: Environment, spared_ports: Collection[int]) -> None:
    """Raise MachineError unless labrys reaches all hosts while they cannot reach each other."""

    def run(node: str, script: str) -> str:
        return check(node, "a trial partition", env.run(node, script, timeout_s=_TIMEOUT_S)).strip()

    def cut(node: str) -> str:
        ends = ("sport", "dport")
        rules = [f"-p tcp --{end} {port} -j RETURN" for port in spared_ports for end in ends]
        rules += [f"-s {env.address(peer)} -j DROP" for peer in env.nodes if peer != node]
        steps = [f"-N {TRIAL_CHAIN}", *(f"-A {TRIAL_CHAIN} {rule}" for rule in rules)]
        script = f"""set -e
{"; ".join(f"{_IPTABLES} {step}" for step in steps)}
setsid /bin/sh -c {shlex.quote(f"sleep {_ENDS_AFTER_S}; {_REMOVE}")} >/dev/null 2>&1 &
echo $!
{_IPTABLES} -I INPUT -j {TRIAL_CHAIN}
"""
        return run(node, script)

    def was_still_cut(node: str) -> bool:
        script = f"""{_IPTABLES} -C INPUT -j {TRIAL_CHAIN} || exit 0
{_REMOVE} && kill -s KILL -- -{timers[node]}
echo cut
"""
        return bool(run(node, script))

    try:
        timers = on_nodes(env.nodes, cut)
        on_nodes(env.nodes, lambda node: run(node, "true"))
        has_answered = all(on_nodes(env.nodes, was_still_cut).values())
    except ClusterError as error:
        raise MachineError(
            f"{error}. Network faults need iptables and the capability NET_ADMIN on each host, and "
            "a connection that does not depend on the links between the hosts"
        ) from error
    if not has_answered:
        raise MachineError(
            "a network fault would cut the connection that undoes it: labrys could not reach all "
            "hosts during a trial partition. Is a proxy or a VPN on one of the hosts? Connect "
            "directly or with ProxyJump, or leave the network faults out"
        )
