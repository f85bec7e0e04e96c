"""`results.json`: how a run ended."""

from collections.abc import Callable, Mapping, Sequence
from datetime import datetime
from typing import TYPE_CHECKING, Any, Final

import msgspec
from msgspec.structs import replace

from labrys.checkers.support.ranking import in_ranked_order
from labrys.checkers.verdict import CheckResult, Finding, Verdict, conclude_verdict
from labrys.control.migrations.missing import Missing, missing_facts
from labrys.control.migrations.results import migrated_checkers, migrated_outage
from labrys.control.store.files.masked_results import masked_results
from labrys.control.store.files.samples import Amount
from labrys.control.store.load import Load

if TYPE_CHECKING:
    from labrys.control.spec.spec import Spec

FORMAT: Final = 1
"""The version of the files of a run; see docs/stability.md."""


class Results(msgspec.Struct, frozen=True):
    """`results.json`. Every part is optional, for runs of earlier releases and damaged ones."""

    verdict: Verdict | None = None
    interrupted: bool = False
    """Whether somebody stopped the run before its end."""
    seed: int | None = None
    name: str | None = None
    started_at: str | None = None
    """Wall time at time 0 of the history, ISO 8601: node logs are aligned by it."""
    duration_s: float | None = None
    environment: str | None = None
    nodes: tuple[str, ...] = ()
    workload: str | None = None
    faults: tuple[str, ...] = ()
    bug: str | None = None
    revision: str | None = None
    """Which labrys made the run: a checksum of its sources."""
    rerun: str | None = None
    recheck: str | None = None
    timings: dict[str, Any] = {}
    errors: tuple[Any, ...] = ()
    checkers: dict[str, CheckResult] = {}
    version: int = FORMAT
    release: str | None = None
    system: str | None = None
    model: str | None = None
    """What a test with a cluster chose instead of the model of its workload."""
    ended_at_violation: bool = False
    first_seen_by: str | None = None
    """What showed first that the run is invalid: `history` or `invariants`."""
    versions: dict[str, str] = {}
    """Of all that the same seed depends on."""
    end_states: dict[str, Any] = {}
    """What each node said of itself after recovery; None: it did not answer."""
    probes: dict[str, int] = {}
    """How often nodes reached rare states."""
    not_recovered: dict[str, Any] | None = None
    """Of a cluster that stayed down after the heal: what the liveness checker is given."""
    timers: dict[str, Any] = {}
    """By role: the longest timer that was pending at the end of a simulated run."""
    masked: str | msgspec.UnsetType = msgspec.UNSET
    """If the checkers saw values that are stored only as labels: a checksum of the stored history
    and logs, for which these results stand."""
    load: Load | None = None
    """The rate that the main phase reached, and what limited it."""
    ended_early: str | None = None
    """Why the main phase was cut short, if disk space or memory was running out."""
    peak_memory_bytes: dict[str, Amount] = {}
    """The peak memory of each node that was sampled."""

    def __post_init__(self) -> None:
        msgspec.structs.force_setattr(self, "checkers", in_ranked_order(self.checkers))

    @classmethod
    def of(
        cls,
        spec: "Spec",
        checkers: Mapping[str, CheckResult],
        *,
        started_at: datetime,
        duration_ns: int,
        errors: Sequence[str],
        **fields: Any,
    ) -> "Results":
        """Return the results of a run of this labrys, with the verdict of `checkers` and `errors`.

        `fields` are those that do not follow from the spec.
        """
        # Imported here, because a reader needs neither.
        from labrys.control.base.fingerprint import fingerprint
        from labrys.node.storage.version import RELEASE

        return cls(
            verdict=conclude_verdict(checkers, failed=bool(errors)),
            seed=spec.seed,
            name=spec.name,
            started_at=started_at.isoformat(timespec="microseconds").replace("+00:00", "Z"),
            duration_s=round(duration_ns / 1e9, 3),
            environment=spec.env,
            nodes=tuple(spec.node_names),
            workload=spec.workload,
            bug=spec.bug,
            revision=fingerprint(),
            errors=tuple(errors),
            # A user's checker may name no kinds and causes either.
            checkers=migrated_checkers(checkers, is_stored=False),
            release=RELEASE,
            system=spec.system,
            **fields,
        )

    @property
    def verdict_or_error(self) -> Verdict:
        """The verdict; a run without one counts as an error."""
        return Verdict.ERROR if self.verdict is None else self.verdict

    @property
    def zero(self) -> datetime:
        """`started_at` as a time. Raises ValueError if the run has none."""
        return datetime.fromisoformat(self.started_at or "")

    @property
    def missing(self) -> frozenset[Missing]:
        """The facts that the release of this run did not record."""
        return frozenset() if self.verdict is None else missing_facts(self.release, self.checkers)

    def data_of(self, checker: str) -> dict[str, Any]:
        """Return the figures of a checker; none if it has not run."""
        return self.checkers[checker].data if checker in self.checkers else {}

    def with_findings(self, change: Callable[[Finding], Finding | None]) -> "Results":
        """Return them with each finding changed, or left out if `change` returns None."""
        checkers = {
            name: replace(check, findings=tuple(filter(None, map(change, check.findings))))
            for name, check in self.checkers.items()
        }
        return replace(self, checkers=checkers)

    def without_credentials(self) -> "Results":
        """Return them as they may be stored and printed."""
        return msgspec.convert(masked_results(self), Results)

    def as_dict(self) -> dict[str, Any]:
        """Return the content of the file, as JSON values."""
        content: dict[str, Any] = msgspec.json.decode(msgspec.json.encode(self))
        content["checkers"] = content.pop("checkers")  # the long part last
        return content


def decode_results(content: bytes | str) -> Results:
    """Read a `results.json` of any release. Raises what `msgspec.json.decode` raises."""
    results = msgspec.json.decode(content, type=Results)
    checkers, stuck = migrated_checkers(results.checkers), results.not_recovered
    stuck = None if stuck is None else migrated_outage(stuck, checkers.get("liveness"))
    return replace(results, checkers=in_ranked_order(checkers), not_recovered=stuck)
