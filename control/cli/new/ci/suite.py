"""The suite that the job of `labrys new --ci` runs."""

import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from copy import deepcopy
from pathlib import Path
from typing import Any, Final

import yaml

from labrys.control.environments.backends import backend_of
from labrys.control.errors import UsageError
from labrys.control.nemesis.nemesis import possible
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.timing import patient_timeout_s
from labrys.control.spec.spec import Spec
from labrys.control.systems.registry import workloads_for
from labrys.control.systems.user_code.file_names import is_file
from labrys.workloads.registry import WORKLOADS

_HEAD: Final = (
    "# The nightly tests. See `labrys docs suite-reference` for the settings of this file.\n"
)
_REGRESSION_TESTS: Final = "regressions/*.yaml"
_TIME_LIMIT_S: Final = 30
_FULL_SPEED_S: Final = 120
_PRELOAD: Final = 110_000
"""Many stores take their first snapshot after 100,000 writes."""
_ROUNDS: Final = 14
_ROUNDS_WITHIN_S: Final = 120
_FAULTS: Final = ("partition", "kill", "pause")
_WORKLOADS: Final = ("register", "set", "list-append")


def path_of(system: str | None) -> Path:
    """Return the name of the file."""
    return Path(f"{system or 'labrys'}-nightly.yaml")


def text(tested: Mapping[str, Any], defaults: Mapping[str, Any]) -> str:
    """Return a suite for the system in the fields `tested`. Raises UsageError if it cannot run.

    It has what suits the system, and leaves to the `defaults` of the project what they set.
    """
    fields = {**defaults, **tested}
    spec = resolve(fields)

    def suits(field: str, value: Any) -> bool:
        try:
            resolve({**fields, field: value})
        except UsageError:
            return False
        return True

    scenario = Scenario(spec)
    by_name, survived = scenario.system._faults_only_by_name, scenario.system.survives_faults
    promised = [kind for kind in _FAULTS if survived is None or kind in survived]
    starts_containers = scenario.backend.uses_docker and not scenario.backend.is_attached
    # The simulation refuses some containers, and which ones is known only with their images.
    envs: tuple[str, ...] = () if starts_containers else ("sim", "netns", "local")
    is_cluster = spec.nodes > 1 and not scenario.is_application
    may_choose = not starts_containers and "env" not in defaults
    is_in_docker = is_cluster and may_choose and suits("env", "docker")
    if is_in_docker:
        envs = ("sim", "docker")
    matrix = {
        "env": [env for env in envs if suits("env", env)],
        "workload": [name for name in _workloads(spec) if suits("workload", name)],
        "faults": [kind for kind in promised if kind not in by_name and suits("faults", [kind])],
    }
    given = {*defaults, *(["faults"] if "fault_plan" in defaults else [])}
    matrix = {field: values for field, values in matrix.items() if values and field not in given}
    # These follow from the system, but the tests are named after what is written.
    nodes = {} if spec.roles else {"nodes": spec.nodes}
    fixed = nodes if scenario.system.only_nodes else {}
    implied = {"env": "docker", **nodes} if starts_containers else fixed
    own: dict[str, Any] = {**implied, "time_limit": _TIME_LIMIT_S}
    patient_s = math.ceil(patient_timeout_s(spec))
    if "op_timeout" not in given and suits("patient_timeout", patient_s):
        own["patient_timeout"] = patient_s
    test = {**tested, **{field: value for field, value in own.items() if field not in given}}
    parts: dict[str, Any] = {"test": test, "matrix": matrix or {"workload": [fields["workload"]]}}
    # On real nodes a power failure needs FUSE, which a CI runner may lack.
    is_simulated = any(backend_of(env).is_simulated for env in matrix.get("env", [spec.env]))
    parts["include"] = [{"spec": _REGRESSION_TESTS}]
    if is_simulated and "faults" not in given and _survives_power(scenario):
        parts["include"] += [
            {"env": "sim", "workload": name, "faults": "power"}
            for name in matrix.get("workload", [spec.workload])
        ]
    if len(together := matrix.get("faults", [])) > 1:
        faults: dict[str, Any] = {kind: {} for kind in together}
        if scenario.is_application and not spec.roles and "partition" in together:
            # Its nodes may never talk to each other, and a test without an effect cannot pass.
            faults["partition"] = {"optional": True}
            together.remove("partition")
        parts["include"] += _faults_that_meet(faults, matrix, fields | test)
    parts["include"] += _at_full_speed(scenario, matrix, fields | test, given)
    if starts_containers or is_in_docker:
        parts["hunt"] = {**tested, "env": "docker"}
    elif suits("env", "sim"):
        parts["hunt"] = {**tested}
    return _HEAD + yaml.safe_dump(parts, sort_keys=False, default_flow_style=None, width=100)


def _faults_that_meet(
    faults: Mapping[str, Any], matrix: Mapping[str, Sequence[str]], fields: Mapping[str, Any]
) -> Iterator[dict[str, Any]]:
    """Yield a test for each environment in which these faults overlap, if the system has peers."""
    overlap = {"pivots": "logs", "fault_rounds": _ROUNDS, "time_limit": _ROUNDS_WITHIN_S}
    # A lost write shows only if no other overwrites it.
    workloads = [name for name in matrix.get("workload", ()) if name != "register"]
    for env in [{"env": env} for env in matrix.get("env", ())] or [{}]:
        test = {**env, **({"workload": workloads[0]} if workloads else {}), **overlap}
        try:
            resolve({**fields, **test, "faults": faults})
        except UsageError:
            continue
        # Without a copy, YAML would write the second test's faults as an alias.
        yield {**test, "faults": deepcopy(faults) if any(faults.values()) else ",".join(faults)}


def _at_full_speed(
    scenario: Scenario,
    matrix: Mapping[str, Sequence[str]],
    fields: Mapping[str, Any],
    given: Collection[str],
) -> Iterator[dict[str, Any]]:
    """Yield one test on real nodes without pauses, from a full store if labrys can fill it."""
    env = matrix.get("env", [fields.get("env", scenario.spec.env)])[-1]
    if backend_of(env).is_simulated or "rate" in given:
        return
    # The nodes of an application may never talk to each other, and then a partition has no effect.
    wanted = ("kill",) if scenario.is_application else ("partition", "kill")
    faults = [kind for kind in matrix.get("faults", ()) if kind in wanted]
    test: dict[str, Any] = {"name": "full", **({"env": env} if "env" in matrix else {})}
    own: dict[str, Any] = {"faults": faults, "rate": "max", "time_limit": _FULL_SPEED_S}
    own |= {"preload": _PRELOAD} if scenario.can_preload else {}
    test |= {field: value for field, value in own.items() if field not in given}
    with suppress(UsageError):
        resolve({**fields, **test})
        yield test


def _survives_power(scenario: Scenario) -> bool:
    """Whether the system is a user's own, and keeps data that must survive a power failure."""
    system = scenario.spec.system
    kinds, _ = possible(["power"], "sim", system, scenario.deployed_system)
    return is_file(system) and bool(kinds)


def _workloads(spec: Spec) -> list[str]:
    """Return the default one, those of the system's file, and those of labrys that see most."""
    wanted = {spec.workload, *_WORKLOADS}
    return [name for name in workloads_for(spec.system) if name in wanted or name not in WORKLOADS]
