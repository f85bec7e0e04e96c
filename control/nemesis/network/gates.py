"""The `Net` of real nodes that play moves. Partitions and delays are orders to their gates.

Each gate is a program on its node; see `_gate`. labrys talks to it over its standard input and
output, so it opens no port, and it ends with labrys. It sees packets only between `open` and
`end`, and for that time it is in the ledger.
"""

import json
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, Protocol, cast

from labrys.checkers.fault import FaultStage
from labrys.control.base.own_errors.watch import report
from labrys.control.environments.base import Environment, on_nodes, rule_addresses
from labrys.control.environments.shell import Link, Linking
from labrys.control.errors import ClusterError, MachineError
from labrys.control.nemesis.disks import gate_link
from labrys.control.nemesis.ledger import GATES, Ledger
from labrys.control.nemesis.network import delayer
from labrys.control.nemesis.network import gate as _gate
from labrys.control.nemesis.network.chain import Chain
from labrys.control.nemesis.network.iptables import IptablesNet
from labrys.control.nemesis.network.net import Counters, Delay, Drop, Rule

_QUEUE: Final = 215
_OWN_KINDS: Final = (Drop.kind, Delay.kind)
_MECHANISM: Final = "a gate behind iptables NFQUEUE"
_ANSWERS_WITHIN_S: Final = 30.0
_NEEDS: Final = (
    "Moves on real nodes need the kernel's NFQUEUE (modprobe nfnetlink_queue) and the capability "
    "NET_ADMIN in the node"
)


class Listener(Protocol):
    """Is told what the nodes do, from one thread for each node."""

    def has_sent(self, node: str, target: str) -> None:
        """A node is sending data to a peer. A packet that waits passes after this call."""

    def stops_at(self, node: str, verb: str, name: str, *, can_tear: bool, waits: bool) -> bool:
        """A node begins a file operation. If that `waits`, return whether the disk has to stop."""


class Gates(IptablesNet):
    """The gates of one run. Other kinds of rules are left to iptables."""

    def __init__(self, env: Environment) -> None:
        super().__init__(env)
        self._chain = Chain(env, "LABRYS-GATE", "moves", table="mangle", hook="OUTPUT")
        self._links: dict[str, Link] = {}
        self._threads: list[threading.Thread] = []
        self._sending, self._counting = threading.Lock(), threading.Lock()
        self._drops: dict[str, Drop] = {}
        self._delays: dict[str, Delay] = {}
        self._cut: defaultdict[str, Counter[str]] = defaultdict(Counter)
        self._delayed_s: defaultdict[str, list[float]] = defaultdict(list)
        """All four are by the node that receives."""
        self._measured: dict[str, Any] = {}
        self._entry: tuple[Ledger, int] | None = None
        self._listener: Listener | None = None
        self.failure: str | None = None
        """What is known of the first gate that has died."""

    def start(self) -> None:
        """Start the gates, before the faulty disks. Raises MachineError if one cannot run."""
        try:
            on_nodes(self._env.nodes, self._start)
        except ClusterError as error:
            raise MachineError(f"{error}. {_NEEDS}") from error

    def open(self, ledger: Ledger, listener: Listener | None = None) -> None:
        """Lead all packets between the nodes through the gates. Raises MachineError."""
        nodes, number = self._env.nodes, ledger.new_id()
        plan = {"mechanism": _MECHANISM, "chain": self._chain.name}
        ledger.record(number, FaultStage.PLANNED, GATES, targets=nodes, plan=plan)
        self._entry, self._listener = (ledger, number), listener
        rule = f"-j NFQUEUE --queue-num {_QUEUE} --queue-bypass"
        try:
            on_nodes(nodes, lambda n: self._chain.set(n, {n: rule}, only_to={*nodes} - {n}))
        except ClusterError as error:
            raise MachineError(f"{error}. {_NEEDS}") from error
        ledger.record(number, FaultStage.APPLIED, GATES)

    def end(self) -> None:
        """Let all packets pass, and end the gates. Idempotent; raises ClusterError."""
        entry, self._entry, self._listener = self._entry, None, None
        try:
            self.tell(self._links, "end")
            if entry is not None:
                self._chain.remove()
        finally:
            for thread in self._threads:
                thread.join(_ANSWERS_WITHIN_S)
            while self._links:
                self._links.popitem()[1].close()
            self._threads.clear()
        if entry is not None:
            ledger, number = entry
            has_worked = any(facts["packets"] for facts in self._measured.values())
            evidence = {
                "observed": self._measured,
                "took_effect": has_worked,
                "error": self.failure,
            }
            ledger.record(number, FaultStage.EVIDENCE, GATES, **cast(Any, evidence))
            ledger.record(number, FaultStage.UNDONE, GATES)

    def tell(self, nodes: Iterable[str], *order: object) -> None:
        """Send an order; see `_gate.Gate`. A gate carries out its orders in turn."""
        line = json.dumps(order).encode() + b"\n"
        with self._sending:
            for link in filter(None, map(self._links.get, nodes)):
                with suppress(OSError):  # Its listener reports that.
                    link.send(line)

    def lose_unsent(self, node: str) -> None:
        """Drop the data that a dead process has left in the gate of its node.

        The kernel would send it again, so its sockets are aborted too, where that is possible.
        """
        if peers := [address for address, it in rule_addresses(self._env).items() if it != node]:
            anyone = " or ".join(f"dst {address}" for address in peers)
            with suppress(ClusterError):
                self._env.run(node, f"ss -H -n -K -t '( {anyone} )'")
            self.tell([node], "drop_data")

    def prepare(self, kind: str) -> dict[str, str]:
        if kind in _OWN_KINDS:
            return dict.fromkeys(self._env.nodes, _MECHANISM)
        return super().prepare(kind)

    def can_reject(self) -> bool:
        """See `Rejecting`. A gate holds the packets of a cut link instead."""
        return False

    def impair(self, node: str, rule: Rule) -> None:
        """See `Net`. The gates of the senders carry it out."""
        if not isinstance(rule, Drop | Delay):
            super().impair(node, rule)
            return
        self.clear(node, rule.kind)
        address = self._env.address(node)
        if isinstance(rule, Drop):
            self._drops[node] = rule
            self.tell(rule.peers, "cut", address, True)
        else:
            self._delays[node] = rule
            how = rule.delay_ms / 1e3, rule.jitter_ms / 1e3, rule.may_reorder, rule.seed
            self.tell(self._env.nodes, "delay", address, *how)

    def clear(self, node: str, kind: str) -> Counters:
        if kind not in _OWN_KINDS:
            return super().clear(node, kind)
        return self._heal(node) if kind == Drop.kind else self._end_delay(node)

    def close(self, kind: str) -> None:
        if kind not in _OWN_KINDS:
            super().close(kind)

    def _heal(self, node: str) -> Counters:
        with self._counting:
            by_peer, rule = dict(self._cut.pop(node, {})), self._drops.pop(node, None)
        if rule is None:
            return {}
        self.tell(rule.peers, "cut", self._env.address(node), False)
        return {"packets": sum(by_peer.values()), "from": by_peer} if by_peer else {}

    def _end_delay(self, node: str) -> Counters:
        with self._counting:
            waits_s, rule = self._delayed_s.pop(node, []), self._delays.pop(node, None)
        if rule is None:
            return {}
        self.tell(self._env.nodes, "delay", self._env.address(node), 0, 0, False, "")
        if not waits_s:
            return {}
        mean_ms = round(1e3 * sum(waits_s) / len(waits_s), 3)
        return {"packets": len(waits_s), "mean_ms": mean_ms, "asked_ms": rule.delay_ms}

    def _start(self, node: str) -> None:
        env = self._env
        sources = {each.__name__: Path(str(each.__file__)) for each in (_gate, gate_link, delayer)}
        env.upload(node, {f"{n.replace('.', '/')}.py": f.read_bytes() for n, f in sources.items()})
        python = ["env", f"PYTHONPATH={env.home(node)}", env.python(node), "-S"]
        link = cast(Linking, env).link_to(node, [*python, "-m", _gate.__name__, str(_QUEUE)])
        try:
            link.line(time.monotonic() + _ANSWERS_WITHIN_S)
        except (OSError, EOFError) as error:
            link.close()
            raise ClusterError(f"{node}: its gate does not start: {_last_line(error)}") from error
        self._links[node] = link
        thread = threading.Thread(target=self._listen, args=(node, link), name="gate", daemon=True)
        self._threads.append(thread)
        thread.start()

    def _listen(self, node: str, link: Link) -> None:
        peers = rule_addresses(self._env)
        try:
            while node not in self._measured:
                with suppress(TimeoutError):
                    for line in link.line(time.monotonic() + _ANSWERS_WITHIN_S).splitlines():
                        for event in json.loads(line):
                            self._take(node, peers, event)
        except (OSError, EOFError) as error:
            self.failure = self.failure or f"{node}: its gate has died: {_last_line(error)}"
        except Exception as error:  # There is no caller to raise it to.
            self.failure = self.failure or f"{node}: labrys no longer listens to its gate"
            report(error)

    def _take(self, node: str, peers: dict[str, str], event: list[Any]) -> None:
        listener = self._listener
        match event:
            case ["sent", address, number]:
                if listener is not None:
                    listener.has_sent(node, peers[address])
                if number is not None:
                    self.tell([node], "let_pass", number)
            case ["file", verb, name, can_tear, waits]:
                stops = listener is not None and listener.stops_at(
                    node, verb, name, can_tear=can_tear, waits=waits
                )
                if waits:
                    self.tell([node], "answer_disk", stops)
            case ["cut", address]:
                with self._counting:
                    self._cut[peers[address]][node] += 1
            case ["delayed", address, waited_s]:
                with self._counting:
                    self._delayed_s[peers[address]].append(waited_s)
            case ["ended", facts]:
                self._measured[node] = facts


def _last_line(error: Exception) -> str:
    return str(error).rpartition("\n")[2] or type(error).__name__
