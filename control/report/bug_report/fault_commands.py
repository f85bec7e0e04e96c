"""The shell commands that begin and end a fault, as far as ordinary Linux tools can cause it."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any, Final

from labrys.checkers.fault import FaultEvent
from labrys.control.base.node_names import role_of
from labrys.control.report.bug_report.machines import Namespaces

_Pairs = Iterator[tuple[str, str]]
"""Each command with the one that undoes it, which may be empty."""
_DELAYED_BAND: Final = "1:4"
"""By default, `tc` puts no packet into this band."""


def fault_commands(planned: FaultEvent, machines: Namespaces | None) -> tuple[str, str]:
    """Return the commands for the beginning and the end of a fault. Both may be empty."""
    if machines is None or planned.shadows_built_in or planned.kind not in _BY_KIND:
        return "", ""
    pairs = [*_BY_KIND[planned.kind](_Commands(planned, machines))]
    begin, end = ("\n".join(filter(None, (pair[side] for pair in pairs))) for side in (0, 1))
    return begin, end


class _Commands:
    """Only known nodes and numbers are taken from the plan, so nothing needs quoting."""

    def __init__(self, planned: FaultEvent, machines: Namespaces) -> None:
        self._plan = planned.plan
        self._machines = machines
        self._targets = self._known(planned.targets)
        self._job = f"fault{abs(planned.id)}"

    def stop(self, signal: str = "KILL") -> _Pairs:
        for node in self._targets:
            stop, start = self._machines.signal(node, signal), self._machines.start_again(node)
            if self._plan.get("mode") == "rolling":
                yield f"{stop}\n{start or f'# Start {node} again, and wait until it serves.'}", ""
            else:
                yield stop, start

    def storm(self) -> _Pairs:
        stops = [*self.stop()]
        steps = [*filter(None, (command for pair in stops for command in pair))]
        yield self._loop([*steps, f"sleep {self._number('up_ms') / 1e3:g}"])
        yield from (("", start) for _, start in stops)

    def pause(self) -> _Pairs:
        for node in () if self._plan.get("thread") else self._targets:
            yield self._machines.signal(node, "STOP"), self._machines.signal(node, "CONT")

    def slow_cpu(self) -> _Pairs:
        share = self._number("share")
        yield from self._by_turns([*self.pause()], (1 - share) / 10, share / 10)

    def partition(self) -> _Pairs:
        grudge = self._plan.get("grudge")
        for node in self._known(grudge) if isinstance(grudge, Mapping) else ():
            sources = self._known(self._plan["grudge"][node])
            if sources and self._plan.get("rejects"):
                error = "host-unreachable"
                yield self._rule(node, f"INPUT -p icmp --icmp-type {error} -j ACCEPT")
                reject = f"-j REJECT --reject-with icmp-{error}"
                yield self._rule(node, f"INPUT -s {self._addresses(sources)} {reject}")
            else:
                yield from self._drop(node, sources)

    def flap(self) -> _Pairs:
        rules = [rule for node in self._targets for rule in self._drop(node, self._peers(node))]
        period_s = self._number("flap_ms") / 1e3
        yield from self._by_turns(rules, period_s, period_s)

    def loss(self) -> _Pairs:
        chance = f" -m statistic --mode random --probability {self._number('percent') / 100:g}"
        for node in self._targets:
            yield from self._drop(node, self._peers(node), chance)

    def answers(self) -> _Pairs:
        responses = "-p tcp --tcp-flags PSH PSH -m conntrack --ctdir REPLY -j DROP"
        for node in () if self._plan.get("mode") == "cut" else self._targets:
            if callers := self._known(self._plan.get("towards")):
                yield self._rule(node, f"OUTPUT -d {self._addresses(callers)} {responses}")
                continue
            if peers := [each for each in self._peers(node) if role_of(each) == role_of(node)]:
                yield self._rule(node, f"OUTPUT -d {self._addresses(peers)} -j ACCEPT")
            yield self._rule(node, f"OUTPUT ! -o lo {responses}")

    def reset(self) -> _Pairs:
        for node in self._targets:
            peers = " or ".join(f"dst {self._machines.address(it)}" for it in self._peers(node))
            yield f"{self._machines.inside(node)} ss -tK {peers}", ""

    def silence(self) -> _Pairs:
        for node in self._targets:
            yield f"{self._machines.inside(node)} ss -tn  # Set $port to a caller's port.", ""
            yield self._rule(node, 'INPUT -p tcp -m multiport --ports "$port" -j DROP')[0], ""

    def delay(self) -> _Pairs:
        delay_ms, jitter_ms = self._number("delay_ms"), self._number("jitter_ms")
        return self._shaped(f"netem delay {delay_ms:g}ms {jitter_ms:g}ms")

    def bandwidth(self) -> _Pairs:
        return self._shaped(f"netem rate {self._number('kbit_s'):g}kbit")

    def _shaped(self, discipline: str) -> _Pairs:
        for sender in self._machines.nodes:
            tc = f"{self._machines.inside(sender)} tc"
            if receivers := [node for node in self._targets if node != sender]:
                root = "dev eth0 root"
                yield f"{tc} qdisc add {root} handle 1: prio bands 4", f"{tc} qdisc del {root}"
                yield f"{tc} qdisc add dev eth0 parent {_DELAYED_BAND} {discipline}", ""
            for address in map(self._machines.address, receivers):
                match = f"protocol ip u32 match ip dst {address} flowid {_DELAYED_BAND}"
                yield f"{tc} filter add dev eth0 parent 1: {match}", ""

    def _by_turns(self, pairs: Sequence[tuple[str, str]], on_s: float, off_s: float) -> _Pairs:
        begins, ends = ([pair[side] for pair in pairs] for side in (0, 1))
        yield self._loop([*begins, f"sleep {on_s:g}", *ends, f"sleep {off_s:g}"])

    def _loop(self, lines: Sequence[str]) -> tuple[str, str]:
        """The loop completes its last round. It is in a subshell, so no `wait` waits for it."""
        job, body = self._job, "".join(f"  {line}\n" for line in lines)
        begin = f"mkdir -p {job}/on\n( (while [ -e {job}/on ]; do\n{body}done; rmdir {job}) & )"
        return begin, f"rmdir {job}/on; while [ -e {job} ]; do sleep 0.1; done"

    def _drop(self, node: str, sources: Sequence[str], match: str = "") -> _Pairs:
        if sources:
            yield self._rule(node, f"INPUT -s {self._addresses(sources)}{match} -j DROP")

    def _rule(self, node: str, rule: str) -> tuple[str, str]:
        iptables = f"{self._machines.inside(node)} iptables"
        return f"{iptables} -A {rule}", f"{iptables} -D {rule}"

    def _addresses(self, nodes: Sequence[str]) -> str:
        return ",".join(map(self._machines.address, nodes))

    def _peers(self, node: str) -> list[str]:
        return [each for each in self._machines.nodes if each != node]

    def _known(self, nodes: Any) -> list[str]:
        is_many = isinstance(nodes, list | tuple | dict)
        return [node for node in self._machines.nodes if is_many and node in nodes]

    def _number(self, name: str) -> float:
        return value if isinstance(value := self._plan.get(name), int | float) else 0


_BY_KIND: Final[Mapping[str, Callable[[_Commands], _Pairs]]] = {
    "kill": _Commands.stop,
    "oom": _Commands.stop,
    "restart": partial(_Commands.stop, signal="TERM"),
    "restart-storm": _Commands.storm,
    "pause": _Commands.pause,
    "freeze": _Commands.pause,
    "slow-cpu": _Commands.slow_cpu,
    "partition": _Commands.partition,
    "flap": _Commands.flap,
    "loss": _Commands.loss,
    "answers": _Commands.answers,
    "reset": _Commands.reset,
    "silence": _Commands.silence,
    "delay": _Commands.delay,
    "bandwidth": _Commands.bandwidth,
}
