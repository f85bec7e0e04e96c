"""The roles of the nodes of a run, from whichever source is more exact."""

from collections.abc import Iterable, Sequence

from labrys.control.report.data.recorded_roles import recorded_tracks
from labrys.control.report.data.tracks import tracks
from labrys.control.report.schema import FaultData, Track
from labrys.control.store.files.roles import RoleChange
from labrys.control.store.run_files import RunFiles
from labrys.control.store.timed_logs import NodeLog


def node_tracks(
    run: RunFiles,
    roles: Sequence[RoleChange],
    logs: Iterable[NodeLog],
    faults: Sequence[FaultData],
    end_us: int,
) -> list[Track]:
    """Return a track for each node that had a role. `roles` are those that the run recorded."""
    logged = tracks(logs, end_us)
    shadowing = {event.id for event in run.faults if event.shadows_built_in}
    known = [fault for fault in faults if fault.id not in shadowing]
    nodes = run.results.nodes or sorted({change.node for change in roles if change.node})
    recorded = recorded_tracks(roles, nodes, known, end_us)
    # A log is more exact than answers.
    return recorded if recorded and not (logged and recorded[0].is_asked) else logged
