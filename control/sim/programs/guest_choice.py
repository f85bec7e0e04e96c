"""Chooses what runs a program: the Python guest where it can, otherwise the native kernel."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any, Final, NoReturn, Protocol

from labrys.control.environments.supervisor import Launch
from labrys.control.errors import ClusterError, MachineError
from labrys.control.sim.kernel.programs.recording import RecordedProcess
from labrys.control.sim.programs.machine import OwnMachine
from labrys.control.sim.programs.process import OwnProcess
from labrys.control.spec.spec import Spec
from labrys.control.systems.user_code.start_command import python_call

_BEARABLE: Final = "flushes in C code"
"""Begins a refusal that only hides some bugs, so that the program may continue."""


class Native(Protocol):
    """The native kernel; see `labrys.control.sim.native.guest`."""

    def obstacle(self) -> str | None: ...
    def start(self, machine: Any, launch: Launch) -> None: ...
    def start_python(
        self, machine: Any, args: Sequence[str], environ: Mapping[str, str]
    ) -> None: ...
    def path_for(self, argv: Sequence[str]) -> str: ...
    def notes_of(self, clients: Any) -> list[str]: ...
    def withhold_delays(self) -> None: ...
    def begin_delays(self) -> None: ...
    def note_write(self, now_ns: int, *, has_succeeded: bool) -> None: ...
    def note_job(self, now_ns: int, *, is_done: bool) -> None: ...
    def end_delays(self) -> None: ...
    def take_over(self, spec: Spec, run_dir: Path) -> None: ...
    def reseed(self) -> None: ...
    def end(self) -> None: ...
    def versions(self) -> dict[str, str]: ...


class Guests:
    """Starts the programs of one run."""

    def __init__(
        self, native: Native | None = None, *, for_nodes: bool = False, for_clients: bool = False
    ) -> None:
        """`for_nodes`, `for_clients`: whether they get the native kernel although they are
        Python."""
        self.native = native
        self._for_nodes = for_nodes
        self.for_clients = for_clients
        self._was_refused = False
        self._has_python_node = False
        self.records = False
        """Whether programs on the Python guest are recorded, because a snapshot will be taken."""

    def would_choose_alike(self, *, for_nodes: bool) -> bool:
        """Whether the nodes so far would have got the same guests with this setting."""
        return for_nodes == self._for_nodes or not self._has_python_node

    def take_over(self, spec: Spec, run_dir: Path, *, for_nodes: bool) -> None:
        """Start the further programs for another run, which continues from a snapshot."""
        assert self.native is not None, "a snapshot needs the native kernel"
        self._for_nodes = for_nodes
        self.native.take_over(spec, run_dir)

    @property
    def needs_native(self) -> bool:
        """Whether the Python guest has refused a program that the native kernel could try."""
        return self._was_refused and self._has_native()

    def assert_can_start(self, argv: Sequence[str]) -> None:
        """Raise MachineError if this machine cannot run this program of a node."""
        if self._for_nodes or python_call(argv) is None:
            self._working(Path(argv[0]).name)

    def start(self, machine: OwnMachine, launch: Launch) -> None:
        """Start the program of a node, unless one runs. Raises MachineError and ClusterError."""
        machine.data_dir = launch.data_dir or ""
        call = python_call(launch.argv)
        self._has_python_node |= call is not None and not launch.around
        if call is None or launch.around:
            self._working(Path(launch.argv[0]).name).start(machine, launch)
        elif self._for_nodes:
            environ = {**launch.environ, **call.environ}
            self._working("the program").start_python(machine, call.args, environ)
        else:
            self._start_on_guest(machine, call.args, {**launch.environ, **call.environ})

    def start_clients(self, machine: OwnMachine, program: str) -> None:
        """Start the program of the clients. Raises MachineError."""
        if self.for_clients:
            self._working("the client").start_python(machine, ["-I", "-B", program], {})
        else:
            self._start_on_guest(machine, [program], {})

    def start_with_children(
        self,
        machine: OwnMachine,
        program: str,
        child: Sequence[str],
        variables: Mapping[str, str] = {},
    ) -> None:
        """The same, for clients that start the command `child`, which inherits `variables`."""
        native = self._working("client_command")
        environ = {"PATH": native.path_for(child), **variables}
        native.start_python(machine, ["-I", "-B", program], environ)

    def _start_on_guest(
        self, machine: OwnMachine, args: Sequence[str], environ: Mapping[str, str]
    ) -> None:
        machine.start(args, environ, partial(_WatchedProcess, self))

    @contextmanager
    def _refusing(self) -> Iterator[None]:
        """Note that the Python guest refuses a program, and why the native kernel cannot help."""
        self._was_refused = True
        try:
            yield
        except ClusterError as error:
            if self.native is not None and (obstacle := self.native.obstacle()):
                error.add_note(f"system-call simulation might run it, but not here: {obstacle}")
            raise

    def _has_native(self) -> bool:
        return self.native is not None and self.native.obstacle() is None

    def _working(self, what: str) -> Native:
        obstacle = (
            "this run was recorded without it" if self.native is None else self.native.obstacle()
        )
        if self.native is None or obstacle is not None:
            raise MachineError(
                f"--env sim: {what} needs system-call simulation, which cannot run here: "
                f"{obstacle}. Test it with --env netns or docker"
            )
        return self.native


class _WatchedProcess(OwnProcess, RecordedProcess):
    """Says when the Python guest refuses its program."""

    def __init__(self, guests: Guests, *args: Any) -> None:
        self._guests = guests
        super().__init__(*args)

    def _spawn(self, wish: dict[str, Any]) -> tuple[int, int]:
        if self._guests.records:
            self.record(wish)
        return super()._spawn(wish)

    def _on_escape(self, what: str, lines: Iterable[tuple[str, int]]) -> None:
        if what.startswith(_BEARABLE) and not self._guests._has_native():
            self.log(
                f"labrys: the program {what}; that thread could only run in system-call simulation "
                "(--native)"
            )
            return
        with self._guests._refusing():
            super()._on_escape(what, lines)

    def _signal(self, number: int) -> None:
        """Only the native kernel runs the program's handler, so the run begins again there."""
        with self._guests._refusing():
            super()._signal(number)

    def _report_busy(self) -> NoReturn:
        with self._guests._refusing():
            super()._report_busy()
