"""A simulated machine for programs of the user."""

import glob
import os
import subprocess
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path, PurePosixPath
from typing import Any, Final

from labrys.control.environments.view.view import View
from labrys.control.nemesis.disks.losses import FILES
from labrys.control.sim.base_machine import BaseMachine
from labrys.control.sim.kernel.disk_condition import DiskCondition
from labrys.control.sim.kernel.file_log import FileLog
from labrys.control.sim.kernel.files import Files
from labrys.control.sim.kernel.programs.log_budget import LogBudget
from labrys.control.sim.kernel.programs.process import NEVER_NS, GuestProcess
from labrys.control.sim.kernel.programs.unflushed import Unflushed
from labrys.control.sim.kernel.sockets import Sockets
from labrys.control.sim.kernel.tcp import OwnNetwork
from labrys.control.sim.programs.process import OwnProcess
from labrys.control.sim.programs.zygote import ONE_THREAD, PLACE, SYSTEM, Zygote
from labrys.control.sim.simulator import World
from labrys.control.store.files.transcript import PowerFailure

_LINKS_MAX: Final = 40


class OwnMachine(BaseMachine[GuestProcess]):
    """The machine of one node."""

    is_node = True
    """False for the machines of the clients and of other services, at which no fault aims."""
    view: Callable[[], View]
    """Returns the run's view of the real machine's files."""

    def __init__(
        self,
        world: World,
        network: OwnNetwork,
        name: str,
        hosts: Mapping[str, str],
        zygote: Zygote,
    ) -> None:
        """`hosts` are the addresses of all machines."""
        super().__init__(world, name)
        self.network = network
        self.hosts = dict(hosts)
        self.host = hosts[name]
        self.zygote = zygote
        self.home = zygote.root / name
        self.inside = f"{PLACE}/{name}"
        """The folder where its process starts: the home, as the process sees it."""
        self.temporary = zygote.root / f"{name}.tmp"
        self.temporary.mkdir()
        self.logs = zygote.root / f"{name}.logs"
        self.logs.mkdir()
        self.files = Files(self.home)
        self._file_log = FileLog(
            self.home, lambda: self.world.now_ns, lambda: self.files.rule is not None
        )
        self.unflushed = Unflushed(self.files.exists)
        self.data_dir = ""
        """The folder whose disk can be faulty, as the process sees it."""
        self.condition: DiskCondition | None = None
        """The current fault of the disk."""
        self.has_no_power = False
        self.log_budget = LogBudget()
        self.on_flood: Callable[[str], None] = lambda why: None
        """Is told of each line that its process logs beyond that budget."""
        self.on_turn: Callable[[], None] = lambda: None
        """Is called after each turn of its process, and before and after that process lives."""

    def start(
        self, argv: Sequence[str], environ: Mapping[str, str], kind: Any = OwnProcess
    ) -> None:
        """Start a program, unless one runs; of a Python program the arguments after `python`."""
        if self.process is None:
            self.on_turn()
            self._begin_life()
            usual = {"HOME": self.inside, "TMPDIR": f"{PLACE}/{self.temporary.name}"}
            usual |= {"PATH": os.defpath, "TZ": "UTC", **ONE_THREAD}
            self.process = kind(self, argv, {**usual, **environ}, self.lives)

    def kill(self) -> None:
        """Kill the process. What it has written stays."""
        if self.condition is not None:
            self.condition.crash()
        if self.process is not None:
            self.process.kill()
            self.on_turn()
        if self._stopping is not None:
            self.world.set(self._stopping)

    def has_exited(self, code: int | None = None) -> None:
        """Handle the end of a process that ended by itself, with this code if it is known."""
        self.on_turn()
        self._note_end(code)

    def take_answer(self, call: int, answer: bytes) -> None:
        """Only the program of the clients answers calls; see `sim.programs.clients`."""
        raise NotImplementedError

    def waits_ns(self) -> list[int]:
        return [] if self.process is None else self.process.waits_ns()

    def deadlines_ns(self) -> list[int]:
        """Return when its timers are due on its monotonic clock."""
        return [] if self.process is None else self.process.deadlines_ns()

    def is_busy(self) -> bool:
        """Whether its process is at work, or a packet is on its way in its network."""
        is_in_transit = self.network.last_arrival_ns >= self.world.now_ns
        return is_in_transit or (self.process is not None and self.process.is_busy())

    def _hold_timers(self, after_ns: int, until_ns: int) -> None:
        """Hold back the timers that are due in this period, and release all others."""
        if self.process is not None:
            self.process.add_event("hold_timers", after_ns, until_ns)

    def _next_wait_ns(self) -> int:
        """Return how long its process will sleep unless an event wakes it."""
        return NEVER_NS if self.process is None else self.process.due_ns - self.world.now_ns

    def skip(self, length_ns: int) -> None:
        """Let time pass at once."""
        self.clock.skip(length_ns)
        if self.process is not None:
            self.process.skip(length_ns)
        if (sockets := self.sockets) is not None:
            for link, connection in sockets.connections.items():
                connection.skip((sockets, link), length_ns)

    @property
    def sockets(self) -> Sockets | None:
        return None if self.process is None else self.process.sockets

    @property
    def has_interface(self) -> bool:
        return True

    # ---- the disk -----------------------------------------------------------------------------

    def cut_power(self) -> None:
        """Let the next kill be a power failure; see `restore_power`."""
        self.has_no_power = True

    def restore_power(self, unsynced: str, seed: str) -> dict[str, int]:
        """After a power failure, leave the files that survive; return what was lost."""
        had_none, self.has_no_power = self.has_no_power, False
        if not had_none or self.process is not None or self.followed(self.home) is None:
            return {}
        paths = self._file_log.paths()
        facts = self.files.lose_unflushed(unsynced, seed)
        lost = {loss["file"] for loss in facts.get(FILES, {}).get("first", ())}
        operations = self._file_log.take(paths, lost)
        if lost:
            self.world.power_failures.append(PowerFailure(self.world.now_ns, self.name, operations))
        return facts

    def lie(self, writeback_s: float | None) -> None:
        """Ignore flushes; None: honour them."""
        self.files.ignores_flushes = writeback_s is not None

    def keep_names(self, names: str) -> None:
        """Set which names in the data folder survive a power failure."""
        self.files.keep_names(names)
        self.files.watch(self._data())

    def _copy_files(self, into: Path) -> None:
        # Logs reserve far more than they use, and shutil would fill the holes.
        copy = ["cp", "--recursive", "--sparse=always", "--", str(self.home), str(into)]
        done = subprocess.run(copy, capture_output=True, text=True, errors="replace", check=False)
        if done.returncode:
            raise OSError(done.stderr.strip())

    def _flush_set_up(self, *, with_data: bool) -> None:
        if with_data:
            self.files.flush_all()
        else:
            self.files.flush_names()

    def _write_back_every(self, period_ns: int) -> None:
        def write_back() -> None:
            self.files.flush_all()
            self._write_back_every(period_ns)

        self.world.call_at(self.world.now_ns + period_ns, write_back)

    def can_tear(self, name: str) -> bool:
        """Whether a power failure could tear a file of this name in the data folder."""
        data = self._data()
        named = () if data is None else data.rglob(glob.escape(name))
        return any(path.is_file() and self.files.can_tear(path) for path in named)

    def followed(self, path: Path) -> Path | None:
        """Return where the links in a path lead for the program; None: out of the run's files."""
        root = self.zygote.root.resolve()
        for _ in range(_LINKS_MAX):
            path = Path(os.path.realpath(path))
            if path.is_relative_to(root):
                return path
            if not path.is_relative_to(PLACE) or path.is_relative_to(SYSTEM):
                break
            path = root / path.relative_to(PLACE)
        return None

    def written_folder(self, folder: PurePosixPath) -> Path | None:
        """Return where labrys finds a folder of the program, if the program can write to it."""
        if (own := self.followed(self.home / folder)) is not None or not folder.is_absolute():
            return own
        return None if folder.is_relative_to(PLACE) else self.view().path(folder)

    def source_of(self, path: Path) -> Path | None:
        """Return the folder or file that a path began as a copy of, if any."""
        return None

    def _data(self) -> Path | None:
        inside = Path(self.data_dir)
        is_at_home = inside.is_relative_to(self.inside)
        return self.home / inside.relative_to(self.inside) if is_at_home else None

    def spoil(self, wish: Mapping[str, Any]) -> None:
        """Inject a disk fault; see `DiskCondition`."""
        self.mend()
        self.condition = DiskCondition(self.world, wish)
        self.condition.measure_with(lambda: self.files.taken_bytes(self._data()))
        if self.process is not None:
            self.process.tell_of_disk()

    def mend(self) -> dict[str, Any]:
        """Repair the disk; return the effects of the fault, if there was one."""
        condition, self.condition = self.condition, None
        if condition is None:
            return {}
        facts = {
            "mode": condition.mode,
            "failed": condition.failed,
            "short": condition.short,
            "held": condition.held,
            "waiting": condition.waiting,
        }
        condition.let_go()
        if self.process is not None:
            self.process.tell_of_disk()
        return facts
