"""The sampled resources of the nodes, as lines on the time axis."""

from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise

import msgspec

from labrys.control.report.data.growth import growth_notes
from labrys.control.report.schema import ReportData, Resources
from labrys.control.store.files.kept_data import size_in_words
from labrys.control.store.files.resources import Usage


def with_resources(data: ReportData, samples: Iterable[Usage]) -> ReportData:
    """Add the samples to a report, with notes about steady growth."""
    nodes = resources(samples)
    notices = [*growth_notes(nodes), *data.notices]
    return msgspec.structs.replace(data, _resources=nodes, notices=notices)


def peaks_text(peak_bytes: Mapping[str, int]) -> str:
    """Return the peak memory of the nodes in words."""
    return ", ".join(f"{node} {size_in_words(peak)}" for node, peak in peak_bytes.items())


def resources(samples: Iterable[Usage]) -> list[Resources]:
    """Return the columns of each node, ordered by name."""
    by_node: dict[str, list[Usage]] = {}
    for usage in sorted(samples, key=lambda usage: usage.time):
        by_node.setdefault(usage.node, []).append(usage)
    return [_columns(node, own) for node, own in sorted(by_node.items())]


def _columns(node: str, samples: Sequence[Usage]) -> Resources:
    return Resources(
        node=node,
        at=[usage.time // 1000 for usage in samples],
        pid=[usage.pid for usage in samples],
        memory_bytes=[usage.memory_bytes for usage in samples],
        cpu_percent=[None, *(_cpu_percent(*pair) for pair in pairwise(samples))],
        open_files=[usage.open_files for usage in samples],
        data_bytes=[usage.data_bytes for usage in samples],
    )


def _cpu_percent(before: Usage, now: Usage) -> int | None:
    if now.cpu_ms is None or now.time == before.time:
        return None
    used_ms = now.cpu_ms - ((before.cpu_ms or 0) if before.pid == now.pid else 0)
    return round(max(0, used_ms) * 1e8 / (now.time - before.time))
