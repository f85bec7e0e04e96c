"""What Raft forbids, judged by what the nodes say of themselves, in their logs or when asked.

Election safety (Ongaro and Ousterhout, 2014, section 5.2): one leader a term. A node's term never
falls, restarts included, for it is kept on disk before anything is said, unless a fault took it
from the disk; its commit index never falls while it runs. State machine safety: what two nodes have
after the same index is the same.

Other programs may name a term before it is on their disk, as etcd does, and forget it if they are
killed at that moment. Only a leader's term was certainly kept: others voted for it.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Any, Final, Protocol

from labrys.checkers.fault import FaultEvent
from labrys.checkers.kinds import STATES_DIFFER, TWO_LEADERS
from labrys.checkers.proof import Fact
from labrys.checkers.run.facts.roster import forgetful_nodes
from labrys.checkers.status import Term, term_order, term_text
from labrys.checkers.text import counted
from labrys.checkers.verdict import CheckResult, Finding, Verdict

_TOLD_MAX: Final = 20


class Statement(Protocol):
    """Where a node has said something."""

    @property
    def node(self) -> str: ...

    def where(self) -> str:
        """Return the place in a few words."""

    def fact(self, says: str) -> Fact:
        """Return it as part of a proof."""

    def place(self) -> dict[str, Any]:
        """Return the fields by which a finding names it."""


class RaftRules:
    """Takes the statements of each node in their order, one node after the other."""

    def __init__(self, faults: Sequence[FaultEvent], *, is_early: bool, is_alone: bool) -> None:
        """`is_early`: a node may name a term before it is on disk. `is_alone`: it has no peers."""
        self._is_early = is_early
        self._always_forgets = is_early and is_alone  # it needs no other vote
        self._forgetful = forgetful_nodes(faults)
        self._term: dict[str, tuple[Term, Statement]] = {}
        self._led: dict[str, tuple[Term, Statement]] = {}
        self._commit: dict[str, tuple[int, Statement]] = {}
        self._states: dict[int, tuple[str, Statement]] = {}
        """By index: the hash that was named first."""
        self.findings: list[Finding] = []
        self.leaders: dict[Term, dict[str, Fact]] = {}
        """By term: who said it leads, and where."""
        self.terms: set[Term] = set()
        self.commits = self.compared = 0

    def restart(self, node: str) -> None:
        """Take note that the node has been started again, or may have been."""
        self._commit.pop(node, None)  # it is not kept on disk: a node finds out anew
        if self._always_forgets or node in self._forgetful:
            self._term.pop(node, None)
        elif self._is_early:
            self._term.pop(node, None)
            if node in self._led:
                self._term[node] = self._led[node]

    def term(self, said: Statement, term: Term) -> None:
        """Take the term of a node."""
        self.terms.add(term)
        last, before = self._term.get(said.node, (term, said))
        if term_order(term) < term_order(last):
            was, now = f"was in term {term_text(last)}", f"is in term {term_text(term)}"
            message = f"Term went back: {said.node} {was} and {now} now"
            proof = [before.fact(was), said.fact(now)]
            self.add("term-fell", f"{message} ({said.where()}).", said, proof, term=term)
        self._term[said.node] = term, said

    def commit(self, said: Statement, commit: int) -> None:
        """Take the commit index of a node."""
        self.commits += 1
        last, before = self._commit.get(said.node, (commit, said))
        if commit < last:
            was = f"had committed up to {last}"
            message = f"Commit index went back: {said.node} {was} and now up to {commit} only"
            proof = [before.fact(was), said.fact(f"has committed up to {commit}")]
            self.add("commit-fell", f"{message} ({said.where()}).", said, proof, commit=commit)
        self._commit[said.node] = commit, said

    def lead(self, said: Statement, term: Term) -> None:
        """Take the claim of a node that it leads."""
        self._led[said.node] = term, said
        nodes = self.leaders.setdefault(term, {})
        if said.node in nodes:
            return
        led = said.fact(says := f"led in term {term_text(term)}")
        if nodes:
            others = ", ".join(nodes)
            message = f"Two leaders: {said.node} {says} ({said.where()}), and so did {others}."
            self.add(TWO_LEADERS, message, said, [*nodes.values(), led], term=term)
        nodes[said.node] = led

    def state(self, said: Statement, index: int, state_hash: str) -> None:
        """Take the hash of what a node holds after applying the entries up to an index."""
        known, first = self._states.setdefault(index, (state_hash, said))
        if first.node == said.node and known == state_hash:
            return  # after a restart it applies the same entries again
        self.compared += 1
        if known != state_hash:
            message = (
                f"States differ: after index {index}, {said.node} had state {state_hash} "
                f"({said.where()}), but {first.node} had {known}"
                f"{' before' if first.node == said.node else ''}."
            )
            proof = [
                first.fact(f"had state {known} after index {index}"),
                said.fact(f"had state {state_hash} after index {index}"),
            ]
            self.add(STATES_DIFFER, message, said, proof, index=index)

    def add(self, kind: str, message: str, said: Statement, proof: list[Fact], **data: Any) -> None:
        """Add a finding; `message` says in a sentence what is wrong."""
        data = {"anomaly": kind, "proof": proof, "node": said.node, **said.place(), **data}
        self.findings.append(Finding(message, data=data))

    def data(self) -> dict[str, Any]:
        """Return how much has been checked."""
        terms = sorted(self.leaders, key=term_order)
        return {
            "leaders": {term_text(term): list(self.leaders[term]) for term in terms},
            "terms": len(self.terms),
            "commits": self.commits,
            "states": len(self._states),
        }

    def broken(self) -> CheckResult | None:
        """Return the result, if a rule is broken."""
        return violation(self.findings, self.data())

    def leaders_in_words(self) -> str:
        """Return that no term had two leaders."""
        terms = len(self.leaders)
        return f"one leader in {'the only term' if terms == 1 else f'each of {terms} terms'}"


def violation(findings: Sequence[Finding], data: dict[str, Any]) -> CheckResult | None:
    """Return the result for these broken rules, if there are any."""
    if not findings:
        return None
    kinds = dict.fromkeys(finding.data["anomaly"] for finding in findings)
    alone = findings[0].data.get("promise")
    told = alone if alone and len(findings) == 1 else ", ".join(kinds)
    return CheckResult(
        Verdict.INVALID,
        f"{counted(len(findings), 'broken invariant')}: {told}",
        findings=tuple(_one_of_each_first(findings)[:_TOLD_MAX]),
        data=data,
    )


def _one_of_each_first(findings: Iterable[Finding]) -> list[Finding]:
    told: Counter[str] = Counter()
    ranked = []
    for finding in findings:
        ranked.append((told[finding.data["anomaly"]], finding))
        told[finding.data["anomaly"]] += 1
    return [finding for _, finding in sorted(ranked, key=lambda pair: pair[0])]
