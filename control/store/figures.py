"""The performance figures of a run, which a suite keeps even if it deletes the run."""

from typing import Annotated, Final

import msgspec

from labrys.control.store.results import Results

Figures = dict[str, Annotated[float, msgspec.Meta(ge=0, le=1e15)]]
"""By name. The name of a latency ends with its operation, as in `p50_ms:read`."""

_TIMED_MIN: Final = 5
"""An operation with fewer successes has no latency worth comparing."""
_OF_OUTAGES: Final = (
    "downtime_s", "longest_outage_s", "slowest_recovery_s", "failover_s", "slowest_failover_s",
)  # fmt: skip


def figures_of(results: Results) -> Figures:
    """Return the figures in the results of a run, without those that it lacks."""
    perf, availability = (results.data_of(name) for name in ("perf", "availability"))
    peak_bytes = max(results.peak_memory_bytes.values(), default=None)
    with_timeouts = perf.get("latency_with_timeouts_ms", {})
    answered = availability.get("answered_rate") if perf else None
    found = {
        "rate": perf.get("ok_per_s"),
        **{
            f"{quantile}_ms:{f}": outcomes["ok"][quantile]
            for quantile in ("p50", "p99")
            for f, outcomes in perf.get("latency_ms", {}).items()
            if "ok" in outcomes and outcomes["ok"]["count"] >= _TIMED_MIN
        },
        **{
            f"{quantile}_with_timeouts_ms:{f}": both[quantile]
            for quantile in ("p50", "p99")
            for f, both in with_timeouts.items()
        },
        **{f"timeouts:{f}": both["timeouts"] / both["count"] for f, both in with_timeouts.items()},
        **{name: availability.get(name) for name in _OF_OUTAGES},
        "availability": answered,
        "least_availability": answered and min(answered, availability.get("time_served", 1)),
        "recovery_s": availability.get("recovery_s") if results.faults else None,
        "memory_mib": peak_bytes and peak_bytes / 2**20,
    }
    return {name: round(value, 6) for name, value in found.items() if value is not None}
