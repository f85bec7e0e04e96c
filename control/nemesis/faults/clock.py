"""Clocks: the clocks of a node jump, run fast or slow, or strobe; the host's are never changed.

A library that is preloaded into the database (`clock_shim.c`) reads the offsets from a page of
memory on the node, which `clock_page` writes. So the database has to be started with it
(`environ`). Runs without this fault do not need it. Programs that do not call the C library are
changed one by one (`clock_vdso`). libfaketime is not used, because it takes up to a second to
notice a change and can move the monotonic clock backwards.

The monotonic clock never steps back, not even in an undo: the wall clock is corrected, and the
monotonic clock keeps its offset and runs at the true rate.
"""

import json
import platform
import random
import shlex
from collections.abc import Mapping, Sequence
from enum import StrEnum
from pathlib import Path
from typing import Any, ClassVar, Final

from labrys.control.environments.base import check, on_nodes
from labrys.control.errors import ClusterError, MachineError, UsageError
from labrys.control.nemesis import shim
from labrys.control.nemesis.at_event import EventFault
from labrys.control.nemesis.clocks import clock_page, clock_vdso
from labrys.control.nemesis.events.event_options import EventOptions
from labrys.control.nemesis.package import Outcome, Planned, deal, each

_TRY_NS: Final = -1_000_000_000
"""The offset that `set_up` tries on each node."""
_NEAR_NS: Final = 5_000_000
"""How exact an offset has to be."""
_NEAR: Final = 0.2
"""How exact a drift or a strobe has to be, as a part of it."""
_LEAST_DRIFT: Final = 0.001
"""A weaker drift cannot be measured in the short time."""
_RIGHT: Final[Mapping[str, float]] = {}
_FOLDER: Final = "labrys/control/nemesis/clocks"
_SOURCES: Final = (clock_page.__file__, clock_vdso.__file__)
_RATE_FIELDS = {"wall": "wall_rate", "monotonic": "monotonic_rate"}


class Mode(StrEnum):
    """What happens to a clock."""

    JUMP = "jump"
    """The wall clock jumps once and stays wrong."""
    DRIFT = "drift"
    """Clocks run too fast or too slow."""
    STROBE = "strobe"
    """The wall clock jumps back and forth."""
    SKIP = "skip"
    """The monotonic clock jumps ahead, as after a suspend."""


class WhichClock(StrEnum):
    """A clock of a machine."""

    WALL = "wall"
    MONOTONIC = "monotonic"


_NEEDS = {
    Mode.JUMP: WhichClock.WALL,
    Mode.STROBE: WhichClock.WALL,
    Mode.SKIP: WhichClock.MONOTONIC,
}


class ClockOptions(EventOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {clock: ...}`.

    The defaults are within what the lease reads of `raftkv` tolerate: clocks drift by at most 10 %,
    and monotonic clocks do not skip.
    """

    modes: tuple[Mode, ...] = (Mode.JUMP, Mode.DRIFT, Mode.STROBE)
    """The modes take turns. `jump` and `strobe` change the wall clock, and `skip` changes the
    monotonic clock."""
    clocks: tuple[WhichClock, ...] = (WhichClock.WALL, WhichClock.MONOTONIC)
    """The clocks that drift. They all drift at the same rate."""
    jump_ms: tuple[float, ...] = (-60_000.0, -1_000.0, 1_000.0, 60_000.0)
    """How far the wall clock jumps. Each fault draws one value from this list, and from each of the
    lists below."""
    rates: tuple[float, ...] = (0.9, 1.1)
    """How many seconds a drifting clock counts per second."""
    strobe_ms: tuple[float, ...] = (200.0, 4_000.0)
    """How far a strobing clock jumps ahead and back."""
    strobe_period_ms: tuple[float, ...] = (20.0, 200.0)
    """How long one jump ahead and back takes."""
    skip_ms: tuple[float, ...] = (1_000.0, 10_000.0)
    """How far a monotonic clock jumps ahead."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for invalid values."""
        super().check(nodes)
        if not self.modes:
            raise UsageError(f"modes: give at least one of {', '.join(Mode)}")
        if not self.clocks:
            raise UsageError(f"clocks: give at least one of {', '.join(WhichClock)}")
        for mode in self.modes:
            needed = _NEEDS.get(mode)
            if needed is not None and needed not in self.clocks:
                raise UsageError(
                    f"modes: {mode} changes the {needed} clock, but the `clocks` option lists only "
                    f"{', '.join(self.clocks)}; set modes: [{_fitting(self.clocks)}]"
                )
        day_ms = 86_400_000.0
        for name, least, most in (
            ("jump_ms", -3650 * day_ms, 3650 * day_ms),
            ("rates", 0.01, 100.0),
            ("strobe_ms", -3650 * day_ms, 3650 * day_ms),
            ("strobe_period_ms", 2.0, 2_000.0),
            ("skip_ms", 1.0, 3650 * day_ms),
        ):
            values = getattr(self, name)
            # Written this way round, it refuses NaN too.
            if not values or not all(least <= value <= most for value in values):
                raise UsageError(
                    f"{name}: give at least one value, each from {least:g} to {most:g}"
                )
        for name in ("jump_ms", "strobe_ms"):
            if any(abs(value) < 1 for value in getattr(self, name)):
                raise UsageError(f"{name}: must be at least 1 ms, or the change cannot be observed")
        if any(abs(rate - 1) < _LEAST_DRIFT for rate in self.rates):
            raise UsageError(
                "rates: each clock rate must differ from 1 (normal speed) by at least "
                f"{_LEAST_DRIFT:g}"
            )


class Clock(EventFault):
    """Changes the clocks that the databases of the targets see."""

    kind = "clock"
    start_f = "start-clock"
    stop_f = "stop-clock"
    undo_order = 3
    """After processes: they continue and start with the same clocks as before."""
    mechanism = "preloaded library with settings in shared memory"
    evidence = "clock readings from a process on the node"
    undo_description = "resetting the clocks"
    needs: ClassVar[frozenset[str]] = frozenset({"ptrace"})
    """PostgreSQL and others refuse to run as root."""
    options_type = ClockOptions
    is_one_per_node = True
    options: ClockOptions

    @classmethod
    def obstacle(cls, environment: str) -> str | None:
        """The shim needs a C compiler, and a database that labrys starts."""
        if (reason := super().obstacle(environment)) is not None:
            return reason
        try:
            shim.build()
        except MachineError as error:
            return str(error)
        return None

    def environ(self, node: str) -> Mapping[str, str]:
        """Return the variables that preload the shim into the database."""
        library, page, _ = self._files(node)
        return {"LD_PRELOAD": library, "LABRYS_CLOCK_PAGE": page}

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the target, and what happens to its clocks."""
        options = self.options
        mode = deal([[mode] for mode in options.modes], turn, f"{seed}/mode")
        rng = random.Random(f"{seed}/how/{turn}")
        how: dict[str, Any] = {"mode": mode.value}
        match mode:
            case Mode.JUMP:
                how["jump_ms"] = rng.choice(options.jump_ms)
            case Mode.DRIFT:
                how["rate"] = rng.choice(options.rates)
                how["clocks"] = [clock.value for clock in options.clocks]
            case Mode.STROBE:
                how["strobe_ms"] = rng.choice(options.strobe_ms)
                how["period_ms"] = rng.choice(options.strobe_period_ms)
            case Mode.SKIP:
                how["skip_ms"] = rng.choice(options.skip_ms)
        return {**super().plan(turn, seed), **how}

    def apply(self, planned: Planned) -> Outcome:
        """Change the clocks of the targets, and read them back."""
        settings = settings_of(planned.plan)
        found, errors = each(planned.targets, lambda node: self._set(node, settings))
        for node, seen in found.items():
            if not seen["processes"] and seen["unreachable"]:
                errors[node] = f"cannot change its clocks: {seen['unreachable']}"
        effective = {node: took_effect(planned.plan, seen) for node, seen in found.items()}
        word = describe(planned.plan)
        return Outcome(
            done={node: word if effective[node] else f"no effect: {word}" for node in found},
            observed={node: _facts(seen) for node, seen in found.items()},
            took_effect=any(effective.values()),
            errors=errors,
        )

    def undo(self) -> Outcome:
        """Correct the wall clocks of all nodes; the monotonic ones run at the true rate."""
        done, errors = each(self._undone_nodes, self._put_right)
        return Outcome(done=done, errors=errors)

    def set_up(self) -> None:
        """Upload the shim to every node and try it. Raises MachineError if it has no effect."""
        files = {
            "clock_shim.so.new": shim.build(),
            "clock_vdso.bin": shim.build_vdso(),
            **{f"{_FOLDER}/{Path(source).name}": Path(source).read_bytes() for source in _SOURCES},
        }
        on_nodes(self.env.nodes, lambda node: self._prepare(node, files))

    def begin(self) -> None:
        """Reach every process before anything else is wrong with it."""
        on_nodes(self.env.nodes, lambda node: self._set(node, _RIGHT))

    def tear_down(self) -> None:
        """Correct all clocks and remove all files."""
        on_nodes(self.env.nodes, self._remove)

    def _prepare(self, node: str, files: Mapping[str, bytes]) -> None:
        machine = check(node, "reading its processor type", self.env.run(node, "uname -m")).strip()
        if machine != platform.machine():
            raise MachineError(
                f"{node}: its processor is {machine}, but the clock shim was compiled for "
                f"{platform.machine()}; run labrys on a machine with the same processor as the "
                "nodes"
            )
        self.env.upload(node, files)
        library, page, _ = self._files(node)
        # A process of an earlier run may have the old library mapped.
        move = shlex.join(["mv", f"{library}.new", library])
        make = shlex.join(["env", *self._tool(node), "make", page])
        check(node, "creating its clock page", self.env.run(node, f"{move} && {make}"))
        try:
            ahead_ns = self._set(node, {"wall_ns": _TRY_NS})["after"]["wall_ns"]
            if abs(ahead_ns - _TRY_NS) > _NEAR_NS:
                raise ClusterError(
                    f"{node}: the clock shim has no effect: the clock is {ahead_ns / 1e6:+.1f} ms "
                    "off"
                )
            self._put_right(node)
        except ClusterError as error:
            raise MachineError(
                f"{error}. The node must be able to load the preloaded library: the node's C "
                f"library must not be older than this machine's, and {self.env.home(node)} must "
                "not be mounted noexec"
            ) from error

    def _put_right(self, node: str) -> str:
        _, page, _ = self._files(node)
        if not check(
            node, "looking for its clock page", self.env.run(node, f"ls {shlex.quote(page)}; :")
        ):
            return "clock was never changed"
        ahead_ns = self._set(node, _RIGHT)["after"]["wall_ns"]
        if abs(ahead_ns) > _NEAR_NS:
            raise ClusterError(f"{node}: the wall clock is still {ahead_ns / 1e6:+.1f} ms off")
        return "clock is right"

    def _remove(self, node: str) -> None:
        self._put_right(node)
        tool = [f"{self.env.home(node)}/{_FOLDER}/{Path(source).name}" for source in _SOURCES]
        remove = shlex.join(["rm", "-f", *self._files(node), *tool])
        check(node, "removing the shim", self.env.run(node, remove))

    def _set(self, node: str, settings: Mapping[str, float]) -> dict[str, Any]:
        """Set the clock page of one node; return the clocks before and after."""
        _, page, code = self._files(node)
        variables = [f"{name}={value}" for name, value in self.environ(node).items()]
        argv = ["env", *variables, *self._tool(node), "set", page, code, json.dumps(settings)]
        script = shlex.join(argv)
        said = check(node, "setting its clocks", self.env.run(node, script, timeout_s=30))
        seen: dict[str, Any] = json.loads(said)
        return seen

    def _files(self, node: str) -> tuple[str, str, str]:
        """Return the paths of the library, the page, and the code for static programs."""
        home = self.env.home(node)
        return f"{home}/clock_shim.so", f"{home}/clock.page", f"{home}/clock_vdso.bin"

    def _tool(self, node: str) -> tuple[str, ...]:
        """The words after `env` that start `clock_page` in a node."""
        path = f"PYTHONPATH={self.env.home(node)}"
        return path, self.env.python(node), "-sSP", "-m", clock_page.__name__


def settings_of(plan: Mapping[str, Any]) -> dict[str, float]:
    """Return the settings for a plan; see `clock_page.change`."""
    match Mode(plan["mode"]):
        case Mode.JUMP:
            return {"wall_ns": _ns(plan["jump_ms"])}
        case Mode.DRIFT:
            names = {WhichClock.WALL: "wall_drift", WhichClock.MONOTONIC: "mono_drift"}
            return {names[clock]: plan["rate"] - 1 for clock in map(WhichClock, plan["clocks"])}
        case Mode.STROBE:
            half_ns = _ns(plan["period_ms"]) // 2
            return {"strobe_ns": _ns(plan["strobe_ms"]), "strobe_half_ns": half_ns}
        case Mode.SKIP:
            return {"skip_ns": _ns(plan["skip_ms"])}


def took_effect(plan: Mapping[str, Any], seen: Mapping[str, Any]) -> bool:
    """Whether the clocks changed as planned, and a process uses them."""
    before, after = seen["before"], seen["after"]
    if not seen["processes"]:
        return False
    match Mode(plan["mode"]):
        case Mode.JUMP:
            return bool(abs(after["wall_ns"] - _ns(plan["jump_ms"])) <= _NEAR_NS)
        case Mode.DRIFT:
            drift = plan["rate"] - 1
            rates = [seen[_RATE_FIELDS[clock]] for clock in plan["clocks"]]
            return all(abs((rate - 1) / drift - 1) <= _NEAR for rate in rates)
        case Mode.STROBE:
            return bool(seen["strobe_ns"] >= (1 - _NEAR) * abs(_ns(plan["strobe_ms"])))
        case Mode.SKIP:
            skipped_ns = after["monotonic_ns"] - before["monotonic_ns"]
            return bool(skipped_ns >= (1 - _NEAR) * _ns(plan["skip_ms"]))


def describe(plan: Mapping[str, Any]) -> str:
    """Return a short text about a clock fault."""
    match Mode(plan["mode"]):
        case Mode.JUMP:
            return f"wall clock {plan['jump_ms'] / 1000:+g} s"
        case Mode.DRIFT:
            return f"{' and '.join(plan['clocks'])} clock at rate {plan['rate']:g}"
        case Mode.STROBE:
            every = f"every {plan['period_ms'] / 2:g} ms"
            return f"wall clock {plan['strobe_ms'] / 1000:+g} s and back {every}"
        case Mode.SKIP:
            return f"monotonic clock skips {plan['skip_ms'] / 1000:g} s"


def _facts(seen: Mapping[str, Any]) -> dict[str, Any]:
    """Return the facts for the ledger."""
    gained_ns = seen["after"]["monotonic_ns"] - seen["before"]["monotonic_ns"]
    return {
        "wall_ms": round(seen["after"]["wall_ns"] / 1e6, 3),
        "wall_rate": seen["wall_rate"],
        "wall_strobe_ms": round(seen["strobe_ns"] / 1e6, 3),
        "monotonic_skip_ms": round(gained_ns / 1e6, 3),
        "monotonic_rate": seen["monotonic_rate"],
        "processes": seen["processes"],
    }


def _ns(ms: float) -> int:
    return round(ms * 1e6)


def _fitting(clocks: Sequence[WhichClock]) -> str:
    return ", ".join(mode for mode in Mode if _NEEDS.get(mode) in (None, *clocks))
