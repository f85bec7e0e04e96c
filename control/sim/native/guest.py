"""The native kernel as one run uses it: starts programs, and keeps what shows that they repeat."""

import sys
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any, Final

from labrys.checkers.logs.marks import INEXACT, OF_CLIENTS, UNKNOWN_CALL
from labrys.control.environments.supervisor import Launch
from labrys.control.errors import ClusterError
from labrys.control.scenario import set_up
from labrys.control.sim.kernel.tcp import CLIENTS
from labrys.control.sim.native import host, requirements
from labrys.control.sim.native import launch as _launch
from labrys.control.sim.native.build import Schedule, kernel
from labrys.control.sim.native.links import Links
from labrys.control.sim.native.process import NativeProcess
from labrys.control.sim.simulator import SECOND_NS
from labrys.control.spec.spec import Spec, stream
from labrys.control.store.files.digests import Life, write_digests
from labrys.control.store.provenance.record import project_of
from labrys.control.systems.user_code.file_names import is_file

_CORES: Final = (1, 2, 4)
_PREEMPT_EVERY: Final = (10, 50, 200)
_STALL_EVERY: Final = (0, 0, 20_000, 5000)
"""What a seed draws from."""
_OF_CLIENTS: Final = Schedule(cores=1, preempt=0, stall=0)
"""Clients are not under test."""
_PYTHON: Final = {"PYTHONDONTWRITEBYTECODE": "1", "LC_ALL": "C.UTF-8"}
"""No run may leave a compiled module that the next one would find."""
_STARVED_NS: Final = 10 * SECOND_NS
"""If writes have failed for this long, the delays may be what keeps a program from serving."""


def schedule_of(spec: Spec) -> Schedule:
    """Return how threads get their turns in a test; its seed draws what it leaves open."""
    assert spec.seed is not None, "only a resolved spec can be run"
    # A program asks for the number of cores when it starts.
    return _drawn(spec, spec.seed)._replace(cores=_drawn(spec, set_up.seed_of(spec)).cores)


def schedule_of_set_up(spec: Spec) -> Schedule:
    """Return the same for the set-up, which has no delays for races."""
    schedule = _drawn(spec, set_up.seed_of(spec))
    return schedule._replace(stall=0) if schedule.races else schedule


def _drawn(spec: Spec, seed: int) -> Schedule:
    rng = stream(seed, "sim/schedule")
    drawn = [rng.choice(among) for among in (_CORES, _PREEMPT_EVERY, _STALL_EVERY)]
    given = (spec.cores, spec.preempt_every, spec.stall_every)
    cores, preempt, stall = (d if g is None else g for d, g in zip(drawn, given, strict=True))
    return Schedule(cores=cores, preempt=preempt, stall=stall, races=bool(spec.stall_every))


class NativeGuest:
    """Runs the native programs of one run."""

    def __init__(self, spec: Spec, run_dir: Path) -> None:
        self._schedule = schedule_of(spec)
        self._schedule_of_starts = _drawn(spec, set_up.seed_of(spec))
        self._has_delays = False
        self._failing_since_ns: int | None = None
        self._catches_up_until_ns = 0
        self._run_dir = run_dir
        self._links = Links(project_of(spec) if is_file(spec.system) else None)
        self._processes: list[NativeProcess] = []
        self._paths: dict[tuple[str, ...], str] = {}
        """By command, so that a restart does not search the folders again."""

    def obstacle(self) -> str | None:
        """Return why the kernel cannot run on this machine, or None."""
        return requirements.obstacle()

    def start(self, machine: Any, launch: Launch) -> None:
        """Start any program, unless one runs. Raises ClusterError if it does not exist."""
        problem = _launch.start_problem(
            launch.argv[0], machine.home, machine.inside, machine.view()
        )
        if problem is not None and not launch.around:  # which may lay files over those here
            raise ClusterError(f"{machine.name}: {problem}")
        environ = {"PATH": self.path_for(launch.argv), **_PYTHON, **launch.environ}
        self._start(machine, _launch.by_shell(launch.argv), environ, launch.around)

    def start_python(self, machine: Any, args: Sequence[str], environ: Mapping[str, str]) -> None:
        """Start the Python that runs labrys, unless a program runs."""
        self._start(machine, [sys.executable, *args], {**_PYTHON, **environ}, ())

    def path_for(self, argv: Sequence[str]) -> str:
        """Return the PATH for a program that starts this command."""
        if (key := tuple(argv)) not in self._paths:
            self._paths[key] = _launch.path_for(argv)
        return self._paths[key]

    def start_as(
        self,
        machine: Any,
        argv: Sequence[str],
        environ: Mapping[str, str],
        kind: Callable[..., NativeProcess],
    ) -> None:
        """Start a program as this kind of process, unless one runs."""
        if self._has_delays and machine.name != CLIENTS and machine.process is None:
            self._failing_since_ns = machine.world.now_ns - _STARVED_NS  # A start needs no delays.
            self.note_write(machine.world.now_ns, has_succeeded=False)
        schedule = _OF_CLIENTS if machine.name == CLIENTS else self._schedule_of_starts

        def make(*args: Any) -> NativeProcess:
            self._processes.append(kind(*args, schedule=schedule))
            return self._processes[-1]

        machine.start(argv, environ, make)

    def _start(
        self, machine: Any, argv: Sequence[str], environ: Mapping[str, str], around: Sequence[str]
    ) -> None:
        self._links.make(machine.zygote.root)
        linked = self._links.in_word
        variables = {name: linked(value) for name, value in environ.items()}
        self.start_as(
            machine, [*map(linked, argv)], variables, partial(NativeProcess, around=around)
        )

    def take_over(self, spec: Spec, run_dir: Path) -> None:
        """Continue for another run, whose set-up would have been the same."""
        self._schedule, self._run_dir = schedule_of(spec), run_dir

    def reseed(self) -> None:
        """Give the nodes the chance and the schedule of the main phase, but no delays yet."""
        stall = 0 if self._schedule.races else self._schedule.stall
        self._schedule_of_starts = self._schedule._replace(stall=stall)
        for process in self._processes:
            process.reseed(_OF_CLIENTS if process.name == CLIENTS else self._schedule_of_starts)

    def withhold_delays(self) -> None:
        """Delay no thread for races yet, because that can slow a program down many times over."""
        self._delay_by(self._schedule_of_starts._replace(stall=0))

    def begin_delays(self) -> None:
        """Delay threads for races, if the test asks for that."""
        self._has_delays = True
        self._delay_by(self._schedule)

    def note_write(self, now_ns: int, *, has_succeeded: bool) -> None:
        """Suspend the delays after a long time without a successful write, until the next one."""
        if not self._has_delays:
            return
        if has_succeeded or self._failing_since_ns is None:
            self._failing_since_ns = None if has_succeeded else now_ns
        self._adjust_delays(now_ns)

    def note_job(self, now_ns: int, *, is_done: bool) -> None:
        """Suspend the delays for a while if a job is not done, so that the workers catch up."""
        if self._has_delays:
            self._catches_up_until_ns = 0 if is_done else now_ns + _STARVED_NS
            self._adjust_delays(now_ns)

    def _adjust_delays(self, now_ns: int) -> None:
        since_ns = self._failing_since_ns
        is_starved = since_ns is not None and now_ns - since_ns >= _STARVED_NS
        is_suspended = is_starved or now_ns < self._catches_up_until_ns
        schedule = self._schedule._replace(stall=0) if is_suspended else self._schedule
        if schedule != self._schedule_of_starts:
            self._delay_by(schedule)

    def end_delays(self) -> None:
        """Stop delaying threads permanently. Programs that start later are not instrumented."""
        self._has_delays = False
        self._delay_by(self._schedule._replace(stall=0, races=False))

    def _delay_by(self, schedule: Schedule) -> None:
        if self._schedule.races:
            self._schedule_of_starts = schedule
            for process in self._processes:
                if process.name != CLIENTS:
                    process.add_event("delays", schedule.stall)

    def notes_of(self, clients: Any) -> list[str]:
        """Return lines for a node's log with what the clients lacked: theirs is not kept."""
        lines = (text for _, text in clients.log if text.startswith((UNKNOWN_CALL, INEXACT)))
        return [f"{line}{OF_CLIENTS}" for line in lines]

    def end(self) -> None:
        """Store the digests, once all programs have ended. Raises MachineError.

        Not those of the clients: they list the user's folder, where files come and go, and all
        that they do to the nodes is in the digests of these.
        """
        nodes = [each for each in self._processes if each.name != CLIENTS]
        if nodes:
            write_digests(self._run_dir, [Life(p.name, p.life, p.marks) for p in nodes])

    def versions(self) -> dict[str, str]:
        """Return all that its programs depend on, if there were any."""
        if not self._processes:
            return {}
        files = {path: hashed for each in self._processes for path, hashed in each.files.items()}
        files.pop(str(kernel().resolve()), None)
        cores, preempt, stall = self._schedule.cores, self._schedule.preempt, self._schedule.stall
        return {
            "native kernel": host.file_hash(kernel()),
            "threads": f"--cores {cores} --preempt-every {preempt} --stall-every {stall}",
            **host.machine_versions(),
            **dict(sorted(files.items())),
        }
