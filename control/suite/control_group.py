"""`labrys test --control`: the same test with one change, to show that it makes the difference."""

from collections.abc import Mapping, Sequence
from functools import partial
from math import comb
from pathlib import Path
from typing import Any, Final

import click
import msgspec

from labrys.checkers.verdict import EXIT_CODES, Verdict, combine
from labrys.control.base.interruption import Interruption
from labrys.control.environments import registry as environments
from labrys.control.errors import EXIT_INTERRUPTED, UsageError
from labrys.control.experiments.attempt import Ended, run_forked
from labrys.control.experiments.single import without_impossible
from labrys.control.scenario.resolve import resolve
from labrys.control.spec.spec import Spec
from labrys.control.spec.yaml_file import in_one_line

_CONVINCING: Final = 0.05
_JUDGED: Final = (Verdict.VALID, Verdict.INVALID)


def with_changes(fields: Mapping[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
    """Return the fields of the control: a change is a field of the spec, or else an option."""
    control = dict(fields)
    for name, value in changes.items():
        if name in Spec.__struct_fields__:
            control[name] = value
            continue
        # `resolve` tells the options of the system from others, unless they are given as such.
        is_of_system = name in fields.get("system_options", {})
        kind = "system_options" if is_of_system else "workload_options"
        control[kind] = {**control.get(kind, {}), name: value}
    return control


def run_both_and_print(
    fields: Mapping[str, Any],
    changes: Mapping[str, Any],
    runs_dir: Path,
    *,
    count: int,
    as_json: bool,
) -> int:
    """Run test and control by turns with the same seeds; return the exit code.

    It is that of the tests, and of the controls without a verdict.
    Raises UsageError for a test that cannot run.
    """
    say = partial(click.echo, err=as_json)
    if "seed" in changes:
        raise UsageError(
            "--control seed: the test and the control always use the same seeds; use --count to "
            "try more seeds"
        )
    test = resolve(fields)
    first = test.seed
    assert first is not None, "only a resolved spec can be run"
    control = resolve({**with_changes(fields, changes), "seed": first})
    env = environments.choose(test.env, say)
    its_env = env if control.env == test.env else environments.choose(control.env, say)
    test = without_impossible(msgspec.structs.replace(test, env=env), say)
    control = without_impossible(msgspec.structs.replace(control, env=its_env), say)
    told = in_one_line(dict(changes))[1:-1]
    say(f"labrys: seeds {first} to {first + count - 1}, each also with {told}")
    ended: dict[str, list[Ended]] = {"test": [], "control": []}
    interruption = Interruption()
    with interruption.installed():
        for number in range(count):
            for role, spec in (("test", test), ("control", control)):
                seeded = msgspec.structs.replace(spec, seed=first + number)
                result = run_forked(seeded, runs_dir, interruption)
                if interruption.count:
                    return EXIT_INTERRUPTED
                ended[role].append(result)
                if as_json:
                    facts = {"role": role, "seed": seeded.seed, **msgspec.to_builtins(result)}
                    click.echo(msgspec.json.encode(facts))
                else:
                    word = result.verdict.shown
                    line = f"seed {seeded.seed:<8}{role:<9}{word:<9}{result.why}"
                    click.echo(line.rstrip())
    tests, controls = ([each.verdict for each in ended[role]] for role in ("test", "control"))
    say(f"invalid in {_ratio(tests)}; with {told}, in {_ratio(controls)}")
    failed = tests.count(Verdict.INVALID), controls.count(Verdict.INVALID)
    say(conclusion(*failed, count, unjudged=(len(_unjudged(tests)), len(_unjudged(controls)))))
    return EXIT_CODES[combine([*tests, *_unjudged(controls)])]


def _unjudged(verdicts: Sequence[Verdict]) -> list[Verdict]:
    return [verdict for verdict in verdicts if verdict not in _JUDGED]


def _ratio(verdicts: Sequence[Verdict]) -> str:
    unjudged = len(_unjudged(verdicts))
    more = f" ({unjudged} more without a verdict)" if unjudged else ""
    return f"{verdicts.count(Verdict.INVALID)} of {len(verdicts) - unjudged}{more}"


def conclusion(test: int, control: int, count: int, *, unjudged: tuple[int, int] = (0, 0)) -> str:
    """Say whether the difference between the invalid runs of test and control may be chance.

    `unjudged` counts the runs of both that have no verdict. The bug may be why they have none, so
    they are not left out: a conclusion has to hold whichever verdict they would have had.
    """
    test_max, control_max = test + unjudged[0], control + unjudged[1]
    if control and test_max <= control:
        return "the change does not help"
    chance = luck(test, control_max, count)
    if any(unjudged) and chance > _CONVINCING:
        return (
            f"no conclusion: {unjudged[0]} of the tests and {unjudged[1]} of the controls have no "
            "verdict; see the reasons above"
        )
    if not test:
        return "no conclusion: no run was invalid; find a test that fails first"
    if chance <= _CONVINCING:
        return (
            "the setting affects the failure rate: the probability of getting this result by "
            f"chance is {chance:.1%}"
        )
    return (
        f"the difference may be due to chance (probability {chance:.0%}); run more seeds with "
        f"--count {2 * count}"
    )


def luck(test: int, control: int, count: int) -> float:
    """Return how probable so unequal a split of the failures is, if the change has no effect.

    This is the one-sided exact test of Fisher.
    """
    failures = test + control
    splits = [
        comb(count, some) * comb(count, failures - some)
        for some in range(test, min(count, failures) + 1)
    ]
    return sum(splits) / comb(2 * count, failures)
