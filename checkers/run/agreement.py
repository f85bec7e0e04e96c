"""The agreement checker: in the end all nodes hold the same."""

from collections.abc import Mapping
from typing import Any

from labrys.checkers import kinds
from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.proof import of_node
from labrys.checkers.support.reads import reads_run
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict


@reads_run
class Agreement:
    """Checks that all nodes that applied the same log entries have the same state hash.

    Nodes are asked after recovery, when no client writes any more: then all should have applied the
    same. One that did not answer or lags behind has not shown what it holds, so that is unknown.
    """

    name = "agreement"

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        """Compare the states that the nodes ended in."""
        states = {node: _state(status) for node, status in evidence.end_states.items()}
        told = {node: state for node, state in states.items() if state is not None}
        data: dict[str, Any] = {
            "nodes": {
                node: None if state is None else {"applied": state[0], "state_hash": state[1]}
                for node, state in states.items()
            }
        }
        by_index: dict[int, dict[str, list[str]]] = {}
        for node, (applied, state_hash) in told.items():
            by_index.setdefault(applied, {}).setdefault(state_hash, []).append(node)
        findings = tuple(
            Finding(
                f"Nodes disagree: after recovery, with everything applied up to index {applied}, "
                + " but ".join(
                    f"{', '.join(nodes)} {'has' if len(nodes) == 1 else 'have'} state {found}"
                    for found, nodes in hashes.items()
                )
                + ".",
                data={
                    "anomaly": kinds.DIVERGENCE,
                    "index": applied,
                    "hashes": hashes,
                    "proof": [
                        of_node(node, f"had applied up to index {applied}: its state is {found}")
                        for found, nodes in hashes.items()
                        for node in nodes
                    ],
                },
            )
            for applied, hashes in by_index.items()
            if len(hashes) > 1
        )
        if findings:
            return CheckResult(
                Verdict.INVALID, "the nodes hold different states", findings=findings, data=data
            )
        if not told:
            return CheckResult(
                Verdict.UNKNOWN,
                "no node reported its state at the end",
                hint="let the run finish: node states are collected after recovery",
                data=data,
                cause=Cause.INCOMPLETE,
            )
        applied = max(by_index)
        rest = [node for node, state in states.items() if state is None or state[0] != applied]
        if rest:
            return CheckResult(
                Verdict.UNKNOWN,
                f"not comparable at the end: {', '.join(rest)}",
                hint="see the logs of these nodes: they did not answer, or lag behind",
                data=data,
                cause=Cause.INCOMPLETE,
            )
        if len(told) == 1:
            return CheckResult(Verdict.VALID, "a single node has no peer to differ from", data=data)
        return CheckResult(
            Verdict.VALID, f"{len(told)} nodes have identical state at index {applied}", data=data
        )


def _state(status: Mapping[str, Any] | None) -> tuple[int, str] | None:
    """Return what a node said it has applied, and the hash of its state; None if it did not."""
    if status is None or "applied" not in status or "state_hash" not in status:
        return None
    return int(status["applied"]), str(status["state_hash"])
