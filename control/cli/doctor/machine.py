"""`labrys doctor`: what this machine supports, found out by trying, and how to fix the rest."""

import os
import platform
import shutil
import sys
import tempfile
from collections.abc import Iterable, Sequence
from functools import partial
from pathlib import Path

import click
import msgspec

from labrys.checkers.fault_kinds import OF_ENVIRONMENTS
from labrys.control.base.choices import check_choice
from labrys.control.base.host.cores import usable_cores
from labrys.control.environments import registry as environments
from labrys.control.environments.backends import DOCKER, LOCAL, NETNS, SIM, SSH, backend_of
from labrys.control.errors import MachineError, UsageError
from labrys.control.nemesis import shim
from labrys.control.nemesis.registry import PACKAGES

_ON_THIS_MACHINE = (NETNS.env, DOCKER.env)
"""The environments that are checked without being asked for."""
_LEAST_FREE_MIB = 500


class Fact(msgspec.Struct, frozen=True):
    """The result of one check."""

    name: str
    ok: bool
    found: str
    """What was found; if `ok` is false, with the way to fix it."""


def examine(what: str | None, runs_dir: Path, *, quiet: bool, as_json: bool) -> int:
    """Print the facts and return 0 if a test can run here (in environment `what`), else 4."""
    on_hosts = backend_of(what).uses_hosts
    if backend_of(what).uses_docker:
        return _try_docker(quiet=quiet, as_json=as_json)
    places = [_ssh()] if on_hosts else [_environment(name) for name in asked_for(what)]
    facts = places if what else [_python(), *places, _runs_dir(runs_dir), _cores()]
    # These are printed, but decide nothing: a test without clock faults needs no compiler, raftkv
    # is simulated everywhere, compiled code only saves time, local is for one system, and whether
    # the hosts of ssh answer does not depend on this machine.
    more = (
        []
        if quiet or what
        else [
            _environment(LOCAL.env),
            _clocks(),
            _programs(),
            _native(),
            _simulated_containers(),
            _search(),
            _ssh(),
        ]
    )
    if not quiet:
        _print([*facts, *more], as_json=as_json)
    fits = all(fact.ok for fact in facts if fact not in places)
    usable = fits and any(place.ok for place in places)
    if not quiet and not as_json and what is None:
        click.echo(_conclusion([place.name for place in places if place.ok], fits, more[-1].ok))
    return 0 if usable else 4


def _print(facts: Iterable[Fact], *, as_json: bool) -> None:
    for fact in facts:
        line = f"{'ok ' if fact.ok else 'NO '} {fact.name:<10} {fact.found}"
        click.echo(msgspec.json.encode(fact) if as_json else line)


def _try_docker(*, quiet: bool, as_json: bool) -> int:
    """Build the image, start nodes and try the faults. Return 4 if no node starts."""
    from labrys.control.environments.docker.node_image import ensure_image
    from labrys.control.run.fault_trial import try_faults

    environments.assert_engine_is_near(DOCKER.env)
    place, faults = _environment(DOCKER.env), list[Fact]()
    if place.ok:
        try:
            ensure_image((lambda line: None) if quiet else partial(click.echo, err=True))
        except MachineError as error:
            place = Fact(DOCKER.env, False, str(error))
    if place.ok:
        kinds = [kind for kind in OF_ENVIRONMENTS if PACKAGES[kind].is_offered(DOCKER.env)]
        kinds = [kind for kind in kinds if kind not in DOCKER.refused_faults]
        obstacles = try_faults(DOCKER.env, kinds=kinds[:1] if quiet else kinds)
        by_reason: dict[str | None, list[str]] = {}
        for kind, reason in obstacles.items():
            by_reason.setdefault(reason, []).append(kind)
        place = Fact(DOCKER.env, True, "nodes start from the image, and clients can reach them")
        if None not in by_reason:
            place = Fact(DOCKER.env, False, str(next(iter(by_reason))))
        else:
            faults = [
                Fact("faults", not why, f"{', '.join(some)}{f': {why}' if why else ''}")
                for why, some in by_reason.items()
            ]
    if not quiet:
        _print([place, *faults], as_json=as_json)
    return 0 if place.ok else 4


def _conclusion(works: Sequence[str], fits: bool, on_hosts: bool) -> str:
    """Return what can be done with these environments, if everything else fits."""
    if not fits:
        return "no test can run here"
    if works:
        return f"a test can run here: labrys test --env {works[0]}"
    return (
        "no test of real processes can run here"
        + (", but --env ssh can run one on other hosts" if on_hosts else "")
        + "; a simulated test works: labrys test --env sim"
    )


def asked_for(what: str | None, hosts: Sequence[str] = ()) -> tuple[str, ...]:
    """Return the environments to check: `what`, or all; ssh is included if there are `hosts`.

    Raises UsageError for an unknown one.
    """
    if what is None:
        return (*_ON_THIS_MACHINE, *([SSH.env] if hosts else []))
    check_choice("environment", what, (*_ON_THIS_MACHINE, SSH.env, SIM.env, LOCAL.env))
    if backend_of(what).uses_hosts and not hosts:
        raise UsageError("--faults: to try the faults over ssh, add --hosts A,B,C")
    return (what,)


def _environment(name: str) -> Fact:
    reason = environments.obstacle(name)
    backend = backend_of(name)
    detail = backend.description
    if backend.uses_docker:
        detail = "the engine answers; `labrys doctor docker` starts nodes and tries the faults"
        reason = None if reason is None or _has_detour() else reason
    if backend.uses_namespaces:
        detail += " (as root)" if os.geteuid() == 0 else " (rootless)"
    return Fact(name=name, ok=reason is None, found=reason or detail)


def _has_detour() -> bool:
    from labrys.control.environments.docker.detour import detour

    return detour() is not None


def _ssh() -> Fact:
    from labrys.control.environments.ssh import environment as ssh

    ok, found = ssh.describe()
    return Fact(name=SSH.env, ok=ok, found=found)


def _python() -> Fact:
    return Fact(name="python", ok=True, found=f"{platform.python_version()} at {sys.executable}")


def _clocks() -> Fact:
    try:
        shim.build()
    except MachineError as error:
        return Fact(name="clocks", ok=False, found=f"no clock faults: {error}")
    return Fact(
        name="clocks",
        ok=True,
        found=f"clock faults work, compiled by {shim.compiler()}",
    )


def _programs() -> Fact:
    from labrys.control.sim.programs import requirements

    reason = requirements.obstacle()
    found = "your own Python programs can be simulated"
    if reason is not None:
        found = f"your own programs cannot be simulated: {reason}"
    return Fact(name="programs", ok=reason is None, found=found)


def _native() -> Fact:
    from labrys.control.sim.native import requirements as _requirements
    from labrys.control.sim.programs import requirements

    reason = _requirements.obstacle() or requirements.obstacle()
    found = "programs in any language can be simulated"
    if reason is not None:
        found = (
            "compiled programs cannot be simulated, because system-call simulation is unavailable: "
            f"{reason}"
        )
    return Fact(name="native", ok=reason is None, found=found)


def _simulated_containers() -> Fact:
    from labrys.control.sim.containers import requirements

    reason = requirements.obstacle() if _native().ok else "they need system-call simulation"
    if reason is None and (lack := environments.obstacle(DOCKER.env)):
        reason = f"their images come from Docker: {lack}"
    found = "containers and compose files can be simulated"
    if reason is not None:
        found = f"containers cannot be simulated: {reason}"
    return Fact(name="images", ok=reason is None, found=found)


def _search() -> Fact:
    from labrys.checkers.linearizability import kernel

    if kernel.native is not None:
        return Fact(name="search", ok=True, found="histories are checked by compiled code")
    reason = (
        f"{kernel.PURE} is set"
        if kernel.is_turned_off()
        else "install a C compiler and Python's headers (gcc python3-dev), then reinstall labrys"
    )
    return Fact(
        name="search",
        ok=False,
        found=(
            "no compiled code for the checkers, so long histories take up to 10 times as long to "
            f"check; {reason}"
        ),
    )


def _cores() -> Fact:
    return Fact(name="cores", ok=True, found=f"{usable_cores()}, load {os.getloadavg()[0]:.1f}")


def _runs_dir(runs_dir: Path) -> Fact:
    place = runs_dir.absolute()
    while not place.exists():
        place = place.parent
    try:
        with tempfile.TemporaryFile(dir=place):
            pass
    except OSError as error:
        return Fact(
            name="runs",
            ok=False,
            found=f"{runs_dir}: cannot write here: {error.strerror}; choose another --runs-dir",
        )
    free_mib = shutil.disk_usage(place).free // 2**20
    if free_mib < _LEAST_FREE_MIB:
        return Fact(
            name="runs", ok=False, found=f"{runs_dir}: only {free_mib} MiB free; free some space"
        )
    return Fact(name="runs", ok=True, found=f"{runs_dir}: {free_mib} MiB free")
