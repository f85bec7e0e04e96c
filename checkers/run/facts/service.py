"""The time without service in a run, and what each fault has contributed."""

from bisect import bisect_left, bisect_right
from collections.abc import Mapping, Sequence
from itertools import accumulate
from statistics import median
from typing import Any, Final

from labrys.checkers.checker import Evidence
from labrys.checkers.history import FINAL, FOREVER, MAIN, Operation
from labrys.checkers.run.facts.fault_spans import Span, lost_leaders, recovery_times
from labrys.checkers.run.facts.roster import Roster
from labrys.checkers.run.facts.timeline import REACH_NS, Timeline, Traffic, serves
from labrys.checkers.run.facts.times import Interval, Times
from labrys.checkers.run.facts.waits import FAILED_MIN_NS

STANDSTILLS: Final = "standstills_ns"
"""The field of the figures from which a later check learns when labrys stood still."""


class Service:
    """Takes operations in order of invocation."""

    def __init__(self, evidence: Evidence, traffic: Traffic, final_ns: int) -> None:
        """`final_ns` is when the final phase began."""
        self._final_ns = final_ns
        self._preparing_ns: int | None = None
        """How long labrys took to prepare the final reads, which is not the store's time."""
        self._timeline = Timeline(evidence, traffic)
        self._spans = spans = self._timeline.spans
        self._leaders = evidence.leaders
        roster = Roster(evidence)
        voters = [{*nodes} - roster.learners(nodes) for nodes in traffic.roles]
        self._failovers = dict(lost_leaders(spans, evidence.leaders, voters))
        self._moments = sorted({-1, *(at for each in spans for at in (each.start_ns, each.end_ns))})
        self._sent_ns = [FOREVER] * len(self._moments)
        self._served_ns = [FOREVER] * len(self._moments)
        """Both are the earliest among the writes that were sent between a moment and the next."""
        self._first_sent_ns = FOREVER

    def see(self, operation: Operation, phase: str) -> None:
        """Take one more operation."""
        invoke, end = operation.invoke, operation.completion
        if invoke.time < 0 or phase not in (MAIN, FINAL):
            return
        sent_ns, end_ns = invoke.time, (end or invoke).time
        if phase == MAIN:
            is_write, has_written = self._timeline.see(operation)
            if sent_ns < self._first_sent_ns:
                self._first_sent_ns = sent_ns
        else:
            if self._preparing_ns is None:
                self._preparing_ns = max(sent_ns - self._final_ns - 1, 0)
            sent_ns, end_ns = sent_ns - self._preparing_ns, end_ns - self._preparing_ns
            # The phase begins after a write through every node.
            is_write, has_written = True, end is not None and serves(end)
            if has_written:
                self._timeline.serve(sent_ns, end_ns, has_written=True, has_read=True)
        if is_write:
            place = bisect_left(self._moments, sent_ns) - 1
            if sent_ns < self._sent_ns[place]:
                self._sent_ns[place] = sent_ns
            if has_written and end_ns < self._served_ns[place]:
                self._served_ns[place] = end_ns

    def figures(self) -> dict[str, Any]:
        """Return the figures as JSON values; there are none without a request."""
        timeline = self._timeline
        if not timeline.has_requests:
            return {}
        waits = timeline.finish()
        parts = [*map(timeline.unserved, waits)]
        outages = [each.times for each in parts if each.is_outage]
        outages = [each for each in outages if each.length_ns >= FAILED_MIN_NS]
        down = Times(interval for each in outages for interval in each)
        in_vain = Times(interval for each in parts for interval in each.times)
        waited = Times([*((each.start_ns, each.end_ns) for each in waits), *timeline.standstills])
        unobserved = waited.without(in_vain)
        sent, served = map(self._first_after, (self._sent_ns, self._served_ns))
        extents = [each.extent for each in outages]
        faults = [
            self._outage_of(span, extents, down, sent[span.end_ns])
            | self._failover_of(span, unobserved, sent[span.start_ns], served[span.start_ns])
            for span in self._spans
        ]
        data: dict[str, Any] = {
            "downtime_s": _seconds(down.length_ns),
            "longest_outage_s": _seconds(max((each.length_ns for each in outages), default=0)),
            "faults": faults,
        }
        main = Times([(self._first_sent_ns, timeline.last_sent_ns), *down])
        if observed_ns := main.without(unobserved).length_ns:
            data["time_served"] = round(1 - down.length_ns / observed_ns, 6)
        if timeline.standstills:
            data[STANDSTILLS] = [*map(list, timeline.standstills)]
        if faults:
            data["slowest_recovery_s"] = max(each["recovery_s"] for each in faults)
        if failovers := [each["failover_s"] for each in faults if "failover_s" in each]:
            data |= {"failover_s": median(failovers), "slowest_failover_s": max(failovers)}
        return data

    def _first_after(self, times: Sequence[int]) -> dict[int, int]:
        return dict(zip(reversed(self._moments), accumulate(reversed(times), min), strict=True))

    def _outage_of(
        self, span: Span, outages: Sequence[Interval], down: Times, retried_ns: int
    ) -> dict[str, Any]:
        """`retried_ns` is when the first write after the heal was sent."""
        first = bisect_right(outages, span.start_ns, key=lambda each: each[1])
        own = outages[first : bisect_right(outages, retried_ns, key=lambda each: each[0])]
        end_ns = own[-1][1] if own else span.start_ns
        recovery = recovery_times(span.end_ns, end_ns, self._spans)
        return {
            "id": span.planned.id,
            "kind": span.planned.kind,
            "outage_s": _seconds(down.within((span.start_ns, end_ns)).length_ns),
            "recovery_s": _seconds(recovery.without(self._timeline.standstills).length_ns),
        }

    def _failover_of(
        self, span: Span, unobserved: Times, sent_ns: int, served_ns: int
    ) -> dict[str, Any]:
        """`sent_ns` and `served_ns` are those of the first writes after the start of the fault."""
        fault, timeline = span.planned.id, self._timeline
        if fault not in self._failovers or sent_ns > timeline.last_sent_ns:
            return {}
        until_ns = min(served_ns, self._failovers[fault], timeline.end_ns)
        taken = Times([(max(span.start_ns, sent_ns - REACH_NS), until_ns)]).without(unobserved)
        return {"leader": self._leaders[fault], "failover_s": _seconds(taken.length_ns)}


def service_in_words(figures: Mapping[str, Any]) -> list[str]:
    """Return the parts of a summary that are about outages."""
    parts = []
    if figures.get("downtime_s"):
        total, longest = figures["downtime_s"], figures["longest_outage_s"]
        parts.append(f"{total:.1f} s without service, longest outage {longest:.1f} s")
    if "failover_s" in figures:
        parts.append(f"failover {figures['failover_s']:.2f} s")
    if figures.get("slowest_recovery_s", 0) > figures.get("recovery_s", 0) + 0.01:
        parts.append(f"slowest recovery {figures['slowest_recovery_s']:.2f} s")
    if still_ns := sum(end_ns - start_ns for start_ns, end_ns in figures.get(STANDSTILLS, ())):
        parts.append(f"labrys itself stood still for {still_ns / 1e9:.1f} s")
    return parts


def _seconds(time_ns: int) -> float:
    return round(time_ns / 1e9, 6)
