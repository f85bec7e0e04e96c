"""Lost answers: requests arrive and are executed, but their clients never hear of it.

This finds clients and databases that repeat a request, and so execute it twice. With roles the
client may be a node: `db/app` are the answers of `db` to `app`. A response that is cut in the
middle also finds callers that take its beginning for all of it.
"""

import random
from collections.abc import Mapping, Sequence
from typing import Any, Final, cast

from labrys.control.base.node_names import role_of
from labrys.control.environments.base import Environment
from labrys.control.errors import UsageError
from labrys.control.nemesis.aimed import AimedOptions
from labrys.control.nemesis.at_event import EventFault
from labrys.control.nemesis.events.event_options import EventOptions
from labrys.control.nemesis.network import net
from labrys.control.nemesis.network.rule_fault import AimedRuleFault
from labrys.control.nemesis.package import Outcome, Planned, deal
from labrys.control.nemesis.targets import target_words
from labrys.control.nemesis.targets.nodes import TARGETS
from labrys.control.nemesis.targets.target_words import BETWEEN, Target
from labrys.control.systems.base import HasEndpoint, System
from labrys.control.systems.roles.stack import Stack

_DROP, CUT = "drop", "cut"
FIELDS_OF_CUT: Final = frozenset({"mode", "seed", "to_clients"})
"""A plan without these fields drops responses."""


def asks_for_cut(given: Mapping[str, Any] | None) -> bool:
    """Whether a plan, or options that may not have been checked yet, have the mode `cut`."""
    modes = given and given.get("modes", [given.get("mode")])
    return isinstance(modes, list | tuple) and CUT in modes


class _AnswersOptions(EventOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {answers: ...}`."""

    targets: tuple[str | tuple[str, ...], ...] = TARGETS
    """The same targets as for `kill`. `db/app` drops only the responses from `db` to `app`."""
    modes: tuple[str, ...] = (_DROP,)
    """What happens to the responses; the modes take turns. `drop` holds them back. `cut` delivers
    the beginning of each response and closes its connection, and needs `--env sim`."""
    to_clients: bool = True
    """Whether the mode `cut` also cuts the responses to labrys's clients. Turn this off if your
    client cannot detect an incomplete response; those responses are then dropped."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for invalid values."""
        super().check(nodes)
        self._check_words("modes", (_DROP, CUT))
        if not self.to_clients and CUT not in self.modes:
            raise UsageError(f"to_clients: has no effect without modes: [{CUT}]")

    def _check_word(self, word: str, nodes: Sequence[str] | None) -> None:
        if BETWEEN not in word:
            super()._check_word(word, nodes)
            return
        sides = word.split(BETWEEN)
        if len(sides) != 2 or sides[0] == sides[1]:
            raise UsageError(
                f"{word}: name two different sides, first the server and then its client, as in "
                "db/app"
            )
        target_words.check_together(sides, nodes)
        if target_words.names_leader(sides[1]):
            raise UsageError(f"{word}: only the first side (the server) may refer to the leader")


class Answers(EventFault, AimedRuleFault):
    """Drops what the targets send to clients, but not what they send to peers.

    The clients of a role that labrys does not talk to are the nodes of the other roles. Only
    packets with data count: clients can still connect, and TCP confirms their requests.
    """

    kind = "answers"
    start_f = "start-losing-answers"
    stop_f = "stop-losing-answers"
    mechanism = "iptables DROP of responses to clients (chain LABRYS-ANSWERS)"
    evidence = "packets dropped"
    undo_description = "flushing the chain"
    options_type = _AnswersOptions
    system_capability = HasEndpoint
    nodes_min = 1
    undone_text = "answers again"
    _net_kind = net.Mute.kind
    _hits_only_servers = True

    @classmethod
    def out_of_reach(cls, system: type) -> Mapping[str, str]:
        silent = system.without_port if issubclass(system, Stack) else ()
        return dict.fromkeys(silent, "has no client port; set one with Role(port=...)")

    def __init__(self, env: Environment, system: System, options: AimedOptions) -> None:
        super().__init__(env, system, options)
        self._ports: dict[str, int] = {}
        """By node. They are asked for at the start, since a dead node may have no endpoint."""

    def set_up(self) -> None:
        """Prepare the network, and note the ports for clients."""
        super().set_up()
        system = cast(HasEndpoint, self.system)
        self._ports = {node: system.endpoint(node)[1] for node in self.env.nodes}

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the targets and the event, and the mode if it is `cut`."""
        plan, options = super().plan(turn, seed), self.options
        if not isinstance(options, _AnswersOptions):
            return plan
        if deal([(mode,) for mode in options.modes], turn, f"{seed}/mode") == _DROP:
            return plan
        return plan | {"mode": CUT, "seed": f"{seed}/{turn}", "to_clients": options.to_clients}

    def apply(self, planned: Planned) -> Outcome:
        """Put the rule in force on the targets."""
        outcome = super().apply(planned)
        said = {}
        for node in outcome.done:
            towards = ", ".join(self._towards(node, planned.plan) or ())
            if isinstance(self._rule(node, planned.plan), net.Cut):
                said[node] = f"cuts its responses to {towards or 'clients'}"
            elif towards:
                said[node] = f"does not answer {towards}"
        return Outcome(done=outcome.done | said, errors=outcome.errors)

    def applied_text(self, plan: Mapping[str, Any]) -> str:
        return "answers no client"

    def _choose(self, target: Target, rng: random.Random) -> dict[str, Any]:
        if not isinstance(target, str) or BETWEEN not in target:
            return super()._choose(target, rng)
        answering, asking = target.split(BETWEEN)
        return super()._choose(answering, rng) | {"towards": super()._choose(asking, rng)["nodes"]}

    def _rule(self, node: str, plan: Mapping[str, Any]) -> net.Rule:
        towards = self._towards(node, plan)
        port = (self._sighting and self._sighting.port) or self._ports[node]
        peers = None if towards is None else frozenset(towards)
        if asks_for_cut(plan) and (peers is not None or plan["to_clients"]):
            return net.Cut(port, peers, plan["seed"])
        return net.Mute(port, peers)

    def _towards(self, node: str, plan: Mapping[str, Any]) -> list[str] | None:
        """Return the nodes that `node` does not answer; None: the clients."""
        if "towards" in plan:
            return [peer for peer in plan["towards"] if peer != node]
        if (seen := self._sighting) is not None and seen.port:
            return None if seen.caller is None else [seen.caller]
        others = [peer for peer in self.env.nodes if role_of(peer) != role_of(node)]
        serving = getattr(self.system, "serving", role_of(node))  # a system with roles has it
        return others if others and serving != role_of(node) else None
