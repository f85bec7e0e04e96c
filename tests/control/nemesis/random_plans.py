"""Plays random plans of overlapping faults, and compares the ledger with the state of the nodes."""

import random
import re
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from msgspec.structs import replace
from tests.control.nemesis.probes import Sleepers

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.op import OpType
from labrys.control.environments.base import Environment
from labrys.control.errors import ClusterError
from labrys.control.nemesis.disks.layer import Layer
from labrys.control.nemesis.ledger import Ledger, read_ledger
from labrys.control.nemesis.nemesis import Nemesis, build_packages
from labrys.control.nemesis.package import FaultPackage
from labrys.control.nemesis.timing.fault_plan import check_plan
from labrys.control.nemesis.timing.planned_fault import PlannedFault

Seen = dict[str, Any]
"""What is true of one node. An aspect that cannot be observed is left out."""
_OPTIONS: dict[str, dict[str, Any]] = {
    "disk": {"modes": ["slow", "full"], "slow_ms": [1]},
    "restart": {"modes": ["together"]},
    "restart-storm": {"up_ms": [300]},
    "clock": {"modes": ["jump"]},
}
_REAL_KINDS = ("kill", "power", "pause", "freeze", "partition", "loss", "disk")


def random_plan(seed: int, kinds: Sequence[str], nodes: Sequence[str]) -> list[PlannedFault]:
    """Return eight faults of four kinds, most of which overlap."""
    rng, faults = random.Random(seed), []
    chosen = rng.sample(kinds, 4)
    for _ in range(8):
        kind, targets = rng.choice(chosen), rng.sample(nodes, rng.choice((1, 1, 2)))
        options = {"shapes": targets[:1]} if kind == "partition" else {"targets": [targets]}
        times = {"at_s": round(rng.uniform(0, 4), 5), "hold_s": round(rng.uniform(0.2, 4), 5)}
        faults.append(PlannedFault(kind=kind, options=options | _OPTIONS.get(kind, {}), **times))
    return sorted(faults, key=lambda fault: fault.at_s)


def lies(
    plan: Sequence[PlannedFault],
    packages: Sequence[FaultPackage],
    path: Path,
    look: Callable[[str], Seen],
    wait: Callable[[], None] = lambda: None,
) -> Iterator[str]:
    """Play a plan step by step, and yield where the plan, the ledger and the nodes disagree."""
    check_plan(plan, 60)
    with Ledger(path, lambda: 0, is_durable=False) as ledger:
        nemesis = Nemesis(packages, ledger, random.Random(1))
        for due_ns, op in nemesis.fixed(plan).steps:
            step, now_s = f"{op.f} at {due_ns / 1e9} s", due_ns / 1e9
            if error := nemesis.invoke(replace(op, type=OpType.INFO)).error:
                yield f"{step}: {error}"
            wait()
            events = read_ledger(path)
            undone = {event.id for event in events if event.stage is FaultStage.UNDONE}
            for number, fault in enumerate(plan, start=1):
                is_over = fault.until_s <= now_s + 1e-6
                if (number in undone) != is_over and (is_over or fault.kind != "pause"):
                    yield f"{step}: the ledger has not followed the plan for fault {number}"
            for node in packages[0].env.nodes:
                seen, told = look(node), _told(events, node)
                due = {
                    fault.kind
                    for fault in plan
                    if fault.at_s <= now_s + 1e-6 < fault.until_s
                    and node in fault.options.get("targets", [()])[0]
                }
                if missing := due - told["kinds"] - {"pause"}:
                    yield f"{step}: {node}: {missing} has ended early"
                for aspect in seen.keys() & told.keys():
                    if seen[aspect] != told[aspect]:
                        yield f"{step}: {node}: {aspect} is {seen[aspect]}, not {told[aspect]}"
        nemesis.heal()


def _told(events: Sequence[FaultEvent], node: str) -> Seen:
    """Return the state of a node according to the ledger."""
    planned = {event.id: event for event in events if event.stage is FaultStage.PLANNED}
    active: dict[int, FaultEvent] = {}
    for event in events:
        fault, seen = planned[event.id], event.observed.get(node, {})
        is_aimed = node in fault.plan.get("grudge", fault.targets)
        has_missed = fault.kind == "pause" and seen.get("after") == "dead"
        if event.stage is FaultStage.UNDONE or "ended_by" in seen or has_missed:
            active.pop(event.id, None)
        elif (event.stage is FaultStage.APPLIED and is_aimed) or seen.get("resumed"):
            active[event.id] = fault
    kinds = {fault.kind for fault in active.values()}

    def values(kind: str, name: str) -> list[Any]:
        return [fault.plan[name] for fault in active.values() if fault.kind == kind]

    told = {
        "kinds": kinds,
        "frozen": "freeze" in kinds,
        "paused": "pause" in kinds,
        "dead": bool(kinds & {"kill", "power", "restart"}),
        "unheard": {peer for grudge in values("partition", "grudge") for peer in grudge[node]},
        "loss": values("loss", "percent"),
        "delay": values("delay", "delay_ms"),
        "disk": values("disk", "mode"),
        "cpu": values("slow-cpu", "share"),
        "clock": values("clock", "jump_ms"),
    }
    if not told["dead"] and kinds & {"restart-storm", "oom", "disk"}:
        del told["dead"]  # These faults may end the process, but do not keep it down.
    return told


def lies_on_real_nodes(env: Environment, folder: Path, seeds: Sequence[int]) -> list[str]:
    """Play the plan of each seed on nodes whose program only sleeps."""
    system: Any = Sleepers(env, "n1")
    packages = build_packages(_REAL_KINDS, env, system)
    names = {env.address(node): node for node in env.nodes}

    def look(node: str) -> Seen:
        try:
            rules = env.run(node, "iptables -w -S").out
        except ClusterError as error:
            return {"frozen": "frozen" in str(error)}
        state, disk = system.state(node), Layer(env, system).command(node, "status")["mode"]
        return {
            "frozen": False,
            "paused": state == "stopped",
            "dead": state == "dead",
            "unheard": {names[each] for each in re.findall(r"-A LABRYS -s ([\d.]+)", rules)},
            "loss": [*{round(100 * float(p)) for p in re.findall(r"probability (\S+)", rules)}],
            "disk": [disk] if disk else [],
        }

    for package in packages:
        package.set_up()
    for node in env.nodes:
        system.start(node)
    return [
        f"seed {seed}: {lie}"
        for seed in seeds
        for lie in lies(
            random_plan(seed, _REAL_KINDS, env.nodes), packages, folder / str(seed), look
        )
    ]
