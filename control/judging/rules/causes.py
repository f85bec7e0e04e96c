"""Corrects what one checker says by what the others know of the run."""

from collections import Counter
from collections.abc import Collection

import msgspec

from labrys.checkers import kinds
from labrys.checkers.history import FOREVER, HEAL
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.op import Op
from labrys.checkers.responses.checker import Responses
from labrys.checkers.run import evidence as _evidence
from labrys.checkers.run import liveness as _liveness
from labrys.checkers.run.assertions import Assertions
from labrys.checkers.run.coverage import FaultCoverage
from labrys.checkers.run.damage import damage_hint
from labrys.checkers.run.errors import UnhandledErrors, example
from labrys.checkers.run.power import power_hint
from labrys.checkers.run.stats import Stats
from labrys.checkers.support.final_phases import FINAL_WRITES, REREADS
from labrys.checkers.text import counted
from labrys.checkers.verdict import HINTS, NOTHING_SUCCEEDED, Finding, Verdict, reworded
from labrys.control.environments.backends import backend_of
from labrys.control.judging.rules.facts import Facts, Results
from labrys.control.judging.rules.overview import Overview


def complete_evidence(results: Results, facts: Facts) -> Results:
    """Add to the evidence what the other checkers have found."""
    return results | {_evidence.NAME: _evidence.completed(results, facts.of_history)}


def drop_quiet_checkers(results: Results, facts: Facts) -> Results:
    """Leave out the results of checkers that are only worth a line if they have found something."""
    quiet = (_liveness.NAME, Responses.name, Assertions.name)
    if facts.is_scripted and results[UnhandledErrors.name].verdict is Verdict.VALID:
        results = {name: each for name, each in results.items() if name != UnhandledErrors.name}
    return {
        name: result
        for name, result in results.items()
        if name not in quiet or result.verdict is not Verdict.VALID or result.data
    }


def lead_with_assertions(results: Results, facts: Facts) -> Results:
    """Put failed assertions first: they say what is wrong in the user's own words."""
    found = results.get(Assertions.name)
    if found is None or found.verdict is not Verdict.INVALID:
        return results
    return {Assertions.name: found} | results


def name_unproven_losses(results: Results, facts: Facts) -> Results:
    """Call a write only missing unless the run shows whether it is lost or a read was stale.

    What was not looked for after the heal may be on other nodes. These findings come last. A
    scripted test without final reads keeps the names that a history file would have.
    """
    evidence = results[_evidence.NAME]
    if facts.main is None or (facts.is_scripted and "keys" not in evidence.data):
        return results
    main = results[facts.main]

    def named(finding: Finding) -> Finding:
        # A final write is read right away, so even a store that is only slow may not show it.
        is_final_write = facts.overview.phases.of(finding.moment or 0) in (FINAL_WRITES, REREADS)
        is_proven = not is_final_write and _evidence.was_read_again(evidence, finding.key)
        if finding.kind == kinds.LOST and not is_proven:
            return _as_missing(finding, "Lost", "Missing")
        if finding.data.get("may_be_lost"):
            return _as_missing(finding, "Stale read", "Missing write")
        return finding

    findings = sorted(map(named, main.findings), key=lambda each: each.kind == kinds.MISSING)
    return results | {facts.main: msgspec.structs.replace(main, findings=tuple(findings))}


def _as_missing(finding: Finding, title: str, instead: str) -> Finding:
    short = (
        {"short": finding.data["short"].replace(title, instead, 1)}
        if "short" in finding.data
        else {}
    )
    renamed = reworded(finding, headline=finding.headline.replace(title, instead, 1), **short)
    return msgspec.structs.replace(renamed, kind=kinds.MISSING)


def hint_at_failed_operations(results: Results, facts: Facts) -> Results:
    """If operations of some kind always failed, point to their errors, and not to a longer run."""
    stats = results.get(Stats.name)
    if stats is None or not (always_failed := stats.data.get("always_failed")):
        return results
    hint = _most_frequent_error(facts.overview, always_failed) or HINTS[NOTHING_SUCCEEDED]
    logs = results.get(LogPatterns.name)
    if logs is not None and (survived := logs.data.get("survived")):
        most = survived[0]
        where = f" at {most['place']}" if most["place"] else ""
        logged = f"the database logged {most['error']}{where}, {counted(most['count'], 'time')}"
        hint = logged if hint == HINTS[NOTHING_SUCCEEDED] else f"{logged}; {hint}"
    hint = f"every {' and every '.join(always_failed)} failed: {hint}"
    return {
        name: msgspec.structs.replace(result, hint=hint)
        if result.is_vacuous and name != FaultCoverage.name
        else result
        for name, result in results.items()
    }


def _most_frequent_error(overview: Overview, functions: Collection[str]) -> str | None:
    """Return that error of these operations, with the words of its first occurrence."""
    counts, firsts = Counter[str](), dict[str, Op]()
    for (f, code), (count, first) in overview.errors.items():
        if f in functions:
            counts[code] += count
            firsts.setdefault(code, first)
    for code, count in counts.most_common(1):
        words = " ".join(example(firsts[code]).split())
        return f"the most frequent error, {counted(count, 'time')}, was {code}{words}"
    return None


def hint_at_broken_invariant(results: Results, facts: Facts) -> Results:
    """Say why checks saw too little if a broken invariant ended a simulated run at once."""
    found = (finding.kind for result in results.values() for finding in result.findings)
    is_simulated = backend_of(facts.spec.env).is_simulated
    if facts.is_scripted or not is_simulated or kinds.VIOLATION not in found:
        return results
    ended = (
        "the run stopped early because a node violated an invariant; to check only the client "
        "history, use"
    )
    return with_hint(results, f"{ended} --no-invariants")


def hint_at_storage_faults(results: Results, facts: Facts) -> Results:
    """Say what power failures and damaged files may have to do with an invalid history."""
    if facts.main is None or (found := results[facts.main]).verdict is not Verdict.INVALID:
        return results
    hints = (found.hint, power_hint(facts.evidence.faults), damage_hint(facts.evidence.faults))
    hint = "; ".join(filter(None, hints)) or None
    return results | {facts.main: msgspec.structs.replace(found, hint=hint)}


def hint_at_cache(results: Results, facts: Facts) -> Results:
    """Name the setting for a scripted test that has left it to labrys to restart its nodes."""
    if not facts.is_scripted or facts.main is None:
        return results
    found, faults = results[facts.main], facts.evidence.faults
    healed_ns = facts.overview.phases.began_ns.get(HEAL, FOREVER)
    has_restarted = any(event.kind == "kill" and event.time >= healed_ns for event in faults)
    is_loss = any(finding.kind in (kinds.LOST, kinds.MISSING) for finding in found.findings)
    if found.hint or not (is_loss and has_restarted):
        return results
    hint = (
        "labrys restarted the killed nodes after the test; if the system may then lose its data, "
        'leave kill out of its survives_faults, as in survives_faults = ["pause"]'
    )
    return results | {facts.main: msgspec.structs.replace(found, hint=hint)}


def with_hint(results: Results, hint: str) -> Results:
    """Give every unknown result this hint."""
    return {
        name: msgspec.structs.replace(result, hint=hint)
        if result.verdict is Verdict.UNKNOWN
        else result
        for name, result in results.items()
    }
