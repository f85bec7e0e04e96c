"""Checks a spec and completes it, before anything is touched."""

import datetime
import secrets
from collections.abc import Mapping
from typing import Any, Final

import msgspec

from labrys.checkers.fault_kinds import ALL, OF_ENVIRONMENTS
from labrys.control.base.choices import check_choice
from labrys.control.base.node_names import by_role
from labrys.control.base.secrets.variables import watch_lookups
from labrys.control.environments.backends import (
    ENVIRONMENTS,
    SIM,
    backend_for,
)
from labrys.control.environments.docker.containers.isolation import print_once
from labrys.control.errors import UsageError
from labrys.control.migrations.specs import without_read_only
from labrys.control.nemesis.faults.upgrade import Upgrade
from labrys.control.nemesis.nemesis import assert_supported, parse_faults
from labrys.control.nemesis.registry import PACKAGES, packages_for
from labrys.control.nemesis.targets.within_role import class_for, role_for, upgraded_option
from labrys.control.nemesis.timing.moves.moves import kinds_of
from labrys.control.scenario import placement
from labrys.control.scenario.rerun import default_name
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.timing import (
    check_first_start,
    default_timing,
    fault_options,
    is_under_load,
    repeats_lists,
    timing_of,
)
from labrys.control.spec.compose import contents
from labrys.control.spec.project.secret_options import with_secrets
from labrys.control.spec.spec import FLAGS, KNOBS, NAME, Spec, native_fields
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.registry import (
    assert_fits,
    default_workload,
    faults_in_file_of,
    fetch,
    find_system,
    find_workload,
    required_drivers,
)
from labrys.control.systems.roles.stack import classes_of
from labrys.control.systems.user_code import file_names
from labrys.control.systems.user_code.fault_limits import conflict_of
from labrys.control.systems.user_code.file_names import short_name
from labrys.control.systems.user_code.own_file import assert_has_command
from labrys.workloads import option_error
from labrys.workloads.builtin.read_write import READ_WRITE, has_cas
from labrys.workloads.generator.operation_plan import check_operations
from labrys.workloads.store import Consistency
from labrys.workloads.workload import Workload

_COUNTS = {
    "nodes": (1, 253),
    "concurrency": (1, 10_000),
    "check_memory": (64, 2**30),
    "fault_rounds": (1, 10**6),
    "preload": (0, 10**8),
}
"""The limits for the number of nodes: one run's network has this many addresses."""

_YEARS: Final = range(2000, 2090)
"""The native kernel counts seconds only a little further."""

_NUMBER_MAX = 1e9
"""The maximum for seconds and operations per second, and its inverse the minimum, so that they fit
into nanoseconds."""


def _assert_native_fits(scenario: Scenario) -> None:
    """Raise UsageError if a test has settings of the native kernel, but does not use it."""
    spec = scenario.spec
    flags = ", ".join(FLAGS[field] for field in native_fields(spec))
    simulated = backend_for(SIM.env, spec.system, scenario.system, has_compose=bool(spec.compose))
    if flags and not simulated.runs_programs:
        raise UsageError(
            f"{flags}: cannot be used with {spec.system}, which is simulated without processes and "
            "threads; leave it out, or choose another --system"
        )
    if flags and not scenario.backend.is_simulated:
        raise UsageError(f"{flags}: only works in the simulation; add --env sim, or leave it out")


def _assert_capture_fits(scenario: Scenario) -> None:
    """Raise UsageError if a test asks for a packet capture where labrys cannot make one."""
    backend = scenario.backend
    if not scenario.spec.capture_packets:
        return
    if backend.can_draw_messages:
        raise UsageError(
            f"--capture-packets: the nodes of --env {backend.env} send no real packets; see their "
            "messages with labrys replay --diagram, or use --env netns, docker or ssh"
        )
    if backend.uses_given_containers:
        raise UsageError(
            "--capture-packets: not available with --compose or --attach, whose containers get a "
            "new network at each start; run tcpdump on their bridge instead"
        )


def _assert_log_files_fit(scenario: Scenario) -> None:
    """Raise UsageError for a relative path in a container, which has no home of a node."""
    backend, system = scenario.backend, scenario.system
    if backend.owns_processes and not backend.simulates_containers:
        return
    for part in classes_of(system).values() or [system]:
        if relative := [pattern for pattern in part.log_files if not pattern.startswith("/")]:
            raise UsageError(f"log_files: {relative[0]}: give its absolute path in the container")


def _with_date(scenario: Scenario) -> Spec:
    """Return the spec with the date of its containers, if it has some. Raises UsageError."""
    spec = scenario.spec
    if spec.date is None and scenario.backend.simulates_containers:
        today = datetime.datetime.now(datetime.UTC).date()
        return msgspec.structs.replace(spec, date=today + datetime.timedelta(days=1))
    if spec.date is not None and not scenario.backend.is_simulated:
        raise UsageError("--date: only works in the simulation; add --env sim, or leave it out")
    if spec.date is not None and spec.date.year not in _YEARS:
        raise UsageError(f"--date {spec.date}: must be in the years {_YEARS[0]} to {_YEARS[-1]}")
    return spec


def resolve(fields: Mapping[str, Any]) -> Spec:
    """Return the checked spec with its defaults and a seed. Raises UsageError for invalid
    fields."""
    if per_node := placement.clients_per_node(fields.get("concurrency")):
        fields = {**fields, "concurrency": per_node}
    try:
        spec: Spec = without_read_only(msgspec.convert(dict(fields), Spec))
    except msgspec.ValidationError as error:
        raise UsageError(f"invalid spec: {option_error.describe(error, Spec)}") from error
    check_choice("environment", spec.env, ENVIRONMENTS, where="--env")
    named = {
        field: file_names.absolute(getattr(spec, field))
        for field in ("system", "workload")
        if file_names.is_file(getattr(spec, field))
    }
    spec = msgspec.structs.replace(spec, **named)
    watch_lookups()  # Under pytest and in the Python API, nothing has begun that yet.
    system = find_system(spec.system)
    spec = with_secrets(spec)  # only now: the system's file may have set variables
    spec = placement.with_nodes(spec, system, fields)
    if "workload" not in fields:
        spec = msgspec.structs.replace(spec, workload=_default_workload(spec, system))
    workload = find_workload(spec.workload, spec.system)
    _assert_native_fits(Scenario(spec))
    if not spec.services or system._speaks_lines:
        assert_has_command(system)
        spec = placement.with_only_env(spec, system)
    spec = _with_date(Scenario(spec))
    _assert_capture_fits(Scenario(spec))
    _assert_log_files_fit(Scenario(spec))
    system = Scenario(spec).most_capable_system
    spec = _with_options_sorted(spec, system, workload)
    if spec.faults and spec.fault_plan:
        raise UsageError(
            "--faults, --fault-plan: use only one of them; a fault plan already lists its faults"
        )
    if isinstance(spec.moves, list) and not spec.faults:
        spec = msgspec.structs.replace(spec, faults=kinds_of(spec.moves))
    # Maelstrom's nodes may refuse without a leader, and lists and moves choose their own nodes.
    has_leader = system.followers_refuse and not system._speaks_lines
    if has_leader and spec.operations is None and spec.moves is None:
        spec = msgspec.structs.replace(spec, follow_leader=True)
    if spec.faults == ["all"]:
        # In a fixed order, whatever this machine supports. Unsupported ones are left out and
        # reported when the environment is known.
        spec = msgspec.structs.replace(spec, faults=list(ALL))
    packages = packages_for(spec.system)
    for kind in sorted(system.survives_faults or ()):
        check_choice("fault", kind, packages, where=f"{system.__name__}: survives_faults")
    for kind in spec.variation_faults or ():
        check_choice("built-in fault", kind, OF_ENVIRONMENTS, where="--variation-faults")
    for name, role in getattr(system, "roles", {}).items() if spec.roles else ():
        for kind in role.faults or ():
            check_choice("fault", kind, packages, where=f"{system.__name__}: role {name}: faults")
    for place, kind in enumerate(spec.fault_kinds):
        check_choice(
            "fault", kind, packages, where="--fault-plan" if spec.fault_plan else "--faults"
        )
        if kind in spec.fault_kinds[:place]:
            raise UsageError(f"--faults: {kind!r} is listed twice; name each kind once")
        if spec.faults == ALL:  # Unsupported kinds are left out and reported later.
            continue
        if why := conflict_of(faults_in_file_of(spec.system).get(kind), workload.needs):
            raise UsageError(f"--faults {kind}: {why}; choose another --workload")
        assert_supported(kind, _given(spec, kind), spec.system, system)
    parsed = system.parse_options(spec.system_options)
    given = {name: parsed[name] for name in spec.system_options}
    spec = msgspec.structs.replace(spec, system_options=given)
    if spec.bug is not None:
        check_choice("bug", spec.bug, system.bugs(), where="--bug")
    _positive(spec)
    if spec.fault_rounds is not None and repeats_lists(spec):
        spec = msgspec.structs.replace(spec, fault_rounds=None, pivots=None)
    spec = placement.with_only_nodes(spec, system, fields)
    if per_node:
        clients = per_node * len(Scenario(spec).client_nodes)
        _positive(spec := msgspec.structs.replace(spec, concurrency=clients))
    has_choice = spec.fault_timing is None and spec.faults and not is_under_load(spec)
    if has_choice and spec.moves is None and Scenario(spec).is_application:
        spec = msgspec.structs.replace(spec, fault_timing=default_timing(spec, fields))
    timing_of(spec).check_flags()
    if system.needs_odd and spec.nodes % 2 == 0:
        raise UsageError(
            f"--nodes {spec.nodes}: a {short_name(spec.system)} cluster needs an odd number of "
            f"nodes, since {spec.nodes} tolerate no more failures than {spec.nodes - 1}; "
            f"use {spec.nodes - 1} or {spec.nodes + 1}"
        )
    faults = fault_options(spec)
    if spec.faults == ALL:
        faults = [
            kind
            for kind in ALL
            if packages[kind].not_in_all(class_for(packages[kind], system)) is None
        ]
    for kind in faults:
        role = role_for(packages[kind], system)
        least = packages[kind].nodes_min | class_for(packages[kind], system).needs_odd
        if role is not None and spec.roles[role] < least:
            raise UsageError(
                f"--faults {kind}: needs at least {least} nodes of the role {role}; use --roles "
                f"{role}={least}, or remove this fault"
            )
        if spec.nodes < least:
            raise UsageError(
                f"--nodes {spec.nodes}: {kind} needs at least {least} nodes; "
                f"use --nodes {least} or leave out --faults {kind}"
            )
    # Check the options now, before any time is spent on a run that cannot work.
    scenario = Scenario(spec)
    scenario.timing.check_faults(faults)
    check_first_start(spec)
    _check_patience(scenario)
    _check_within_roles(spec, system)
    try:
        options = scenario.options
    except ValueError as error:
        raise UsageError(f"--option: {error}") from error
    if spec.preload and not scenario.can_preload:
        raise UsageError(
            f"--preload: needs a client with plain get and put, which {short_name(spec.system)} "
            "does not offer in this test; leave it out"
        )
    if has_cas(options):
        needs, writes = workload.needs | {"cas"}, workload.writes | {"cas"}
        workload = msgspec.structs.replace(workload, needs=needs, writes=writes)
    assert_fits(workload, _wanted(workload, options), spec.system)
    try:
        check_operations(
            spec.operations or (),
            workload,
            concurrency=spec.concurrency,
            time_limit_s=spec.time_limit,
        )
    except ValueError as error:
        raise UsageError(str(error)) from error
    if spec.regression and not spec.is_listed:
        raise UsageError(
            "--regression: needs the steps of a failed run; pass them with --operations, or as a "
            "list with --moves"
        )
    name = spec.name or default_name(spec)
    if not NAME.fullmatch(name):
        raise UsageError(
            f"--name {name!r}: use up to 80 letters, digits and . _ , + -, because the name is "
            "used as a folder name"
        )
    seed = spec.seed if spec.seed is not None else secrets.randbelow(10**6)
    return msgspec.structs.replace(spec, name=name, seed=seed)


def _check_patience(scenario: Scenario) -> None:
    """Raise UsageError if `patient_timeout` would make no client wait longer."""
    spec = scenario.spec
    if spec.patient_timeout is None:
        return
    if spec.patient_timeout <= spec.op_timeout:
        raise UsageError(
            f"--patient-timeout {spec.patient_timeout:g}: must be longer than --op-timeout, which "
            f"is {spec.op_timeout:g} s"
        )
    if not scenario.patient_workers:
        raise UsageError(
            "--patient-timeout: the first client of each node keeps --op-timeout, and this test "
            "has no others; raise --concurrency, or raise --op-timeout instead"
        )


def _default_workload(spec: Spec, system: type[ProcessSystem]) -> str:
    """Return the default of the system, unless the test lists a cas that it does not have."""
    name, has_cas = default_workload(spec.system), "cas" in system.offers
    lists_cas = has_cas and any(each.f == "cas" for each in spec.operations or ())
    return spec.workload if name == READ_WRITE.name and lists_cas else name


def fetch_for(spec: Spec) -> None:
    """Download what the system of a test needs, in each of its versions. Raises MachineError.

    For simulated containers these are their images. That and a missing driver raise UsageError.
    """
    required_drivers(spec.system)
    scenario = Scenario(spec)
    if scenario.backend.simulates_containers:
        contents.begin_command()
        _assert_has_volumes(scenario)
        for note in scenario.project.notes() if scenario.project else ():
            print_once(note)
        return
    fetch(spec.system, spec.env, spec.system_options)
    for version in dict.fromkeys(_given(spec, Upgrade.kind).get("to", ())):
        option = upgraded_option(find_system(spec.system))
        fetch(spec.system, spec.env, {**spec.system_options, option: version})


def _assert_has_volumes(scenario: Scenario) -> None:
    """Raise UsageError if a fault needs a volume that no simulated container has."""
    spec, system = scenario.spec, scenario.deployed_system
    for kind in spec.fault_kinds if spec.faults != ALL else ():
        assert_supported(kind, _given(spec, kind), spec.system, system)


def _check_within_roles(spec: Spec, system: type[ProcessSystem]) -> None:
    """Raise UsageError if a fault that stays within one role has options that do not fit it."""
    for kind in spec.fault_kinds if spec.faults != ALL else ():
        if kind in PACKAGES and (role := role_for(PACKAGES[kind], system)) is not None:
            try:
                parse_faults({kind: _given(spec, kind)}, by_role(spec.node_names)[role])
            except UsageError as error:
                raise UsageError(f"{error} ({kind} acts on the role {role})") from error


def _given(spec: Spec, kind: str) -> Mapping[str, Any]:
    """Return the options of a kind of fault."""
    options: dict[str, Any] = {}
    if isinstance(spec.faults, dict):
        options |= spec.faults.get(kind) or {}
    for fault in spec.fault_plan:
        if fault.kind == kind:
            options |= fault.options
            if fault.plan and kind == Upgrade.kind:
                options["to"] = [*options.get("to", ()), fault.plan["to"]]
    return options


def _wanted(workload: Workload[Any], options: Any) -> frozenset[str]:
    """Return the capabilities that a workload's options need, beyond its operations."""
    consistency = workload.consistency(options)
    wanted = set() if consistency is Consistency.LINEARIZABLE else {str(consistency)}
    return frozenset(wanted | ({"session"} if workload.sessions(options) else set()))


def _with_options_sorted(spec: Spec, system: type[ProcessSystem], workload: Workload[Any]) -> Spec:
    """Move options that only the system has from the workload to the system."""
    known_here = workload.options.__struct_fields__
    moved = {
        name: value
        for name, value in spec.workload_options.items()
        if name not in known_here and name in system.option_names()
    }
    kept = {name: v for name, v in spec.workload_options.items() if name not in moved}
    return msgspec.structs.replace(
        spec, workload_options=kept, system_options=moved | spec.system_options
    )


def _positive(spec: Spec) -> None:
    for field, (least, most) in (_COUNTS | KNOBS).items():
        count = getattr(spec, field)
        if count is not None and not least <= count <= most:
            bound = f"at least {least}" if count < least else f"at most {most}"
            raise UsageError(f"{FLAGS[field]} {count}: must be {bound}")
    optional = [f for f in ("progress_within", "patient_timeout") if getattr(spec, f) is not None]
    rate = () if spec.is_flat_out else ("rate",)
    for field in ("fault_interval", "time_limit", *rate, "op_timeout", "check_timeout", *optional):
        value = getattr(spec, field)
        # Written this way round, it refuses NaN too.
        if not 1 / _NUMBER_MAX <= value <= _NUMBER_MAX:
            bound = f"a number above 0, at most {_NUMBER_MAX:g}"
            raise UsageError(f"{FLAGS[field]} {value:g}: must be {bound}")
    if not 0 <= spec.least_ok <= 1:
        raise UsageError(
            f"--availability {spec.availability:g}: must be total, or a fraction from 0 to 1"
        )
    for field in ("seed", "setup_seed"):
        if (seed := getattr(spec, field)) is not None and seed < 0:
            raise UsageError(f"{FLAGS[field]} {seed}: must not be negative")
