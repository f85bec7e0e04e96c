"""What a program sees of a disk that is spoiled and mended, tried in the nodes of any environment.

The database is a loop that appends a line, flushes it and then says so in a file beside the disk:
what it says has to be there after any fault. Like a good database it ends at the first error.
"""

import shlex
from typing import Any

from tests.control.nemesis.probes import Sleepers, until_deadline

from labrys.control.environments import process
from labrys.control.environments.base import Environment, check
from labrys.control.environments.process import State
from labrys.control.nemesis.disks import fuse
from labrys.control.nemesis.disks.layer import Layer
from labrys.control.nemesis.faults.disk import Disk, DiskOptions
from labrys.control.nemesis.faults.power import Power, PowerOptions
from labrys.control.nemesis.package import Planned

_APPEND = """
import os, sys
data, told = sys.argv[1:]
log = os.open(data + "/log", os.O_RDWR | os.O_CREAT | os.O_APPEND, 0o644)
directory = os.open(data, os.O_RDONLY)
os.fsync(directory)
count = os.fstat(log).st_size // 100
os.ftruncate(log, 100 * count)
print("starts at", count, flush=True)
out = os.open(told, os.O_WRONLY | os.O_CREAT)
while True:
    line = str(count).encode().rjust(99) + b"\\n"
    written = os.write(log, line)
    if written < len(line):
        print("short write", flush=True)
        os.write(log, line[written:])
    os.fdatasync(log)
    count += 1
    os.pwrite(out, str(count).encode().rjust(20), 0)  # no digit of an older, longer number stays
"""


_MAP = """
import mmap, os, sys, time
file = os.open(sys.argv[1] + "/map", os.O_RDWR | os.O_CREAT, 0o644)
os.ftruncate(file, 1 << 20)
pages = mmap.mmap(file, 1 << 20)
pages[:7] = b"flushed"
pages.flush()
for place in range(8, 1 << 20, 4096):
    pages[place] = 65
print("mapped", flush=True)
time.sleep(1000)
"""


_WRITE_THROUGH = """
import os, sys
file = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT, 0o644)
os.pwrite(file, b"lost", 0)
os.pwrite(os.open(sys.argv[1], os.O_RDWR | os.O_DSYNC), b"one,", 4096)
if hasattr(os, "RWF_DSYNC"):
    os.pwritev(file, [b"two"], 8192, os.RWF_DSYNC)
else:  # This Python was built for an older C library, as those of conda-forge are.
    import ctypes
    data, rwf_dsync = ctypes.create_string_buffer(b"two"), 2
    vector = (ctypes.c_size_t * 2)(ctypes.addressof(data), 3)
    assert ctypes.CDLL(None).pwritev2(file, vector, 1, ctypes.c_long(8192), rwf_dsync) == 3
"""


class Appenders(Sleepers):
    """A system whose database does nothing but append."""

    def start(self, node: str) -> None:
        log = f"{self.env.log_dir(node)}/log"
        argv = [self.env.python(node), "-c", _APPEND, self.data_dir(node), self.told(node)]
        process.start(self.env, node, "db", argv, log)

    def told(self, node: str) -> str:
        return f"{self.env.home(node)}/told"

    def count(self, node: str) -> int:
        """How many lines it said to be durable."""
        script = f"cat {shlex.quote(self.told(node))} 2>/dev/null || echo 0"
        return int(check(node, "counting", self.env.run(node, script)).strip() or 0)

    def lines(self, node: str) -> int:
        """How many lines are in its log."""
        path = shlex.quote(f"{self.data_dir(node)}/log")
        return int(check(node, "counting lines", self.env.run(node, f"wc -l <{path}")))

    def said(self, node: str) -> str:
        return self.env.run(node, f"cat {shlex.quote(self.env.log_dir(node))}/log").out


class Scenarios:
    """Each method plays one fault on the first node and returns what was seen, as JSON values."""

    def __init__(self, env: Environment) -> None:
        self.env = env
        self.system = Appenders(env, leader="n1")
        self.node, self.other = env.nodes[:2]
        self.layer = Layer(env, self.system)

    def grows(self, node: str) -> bool:
        """Wait until the database has appended something."""
        least = self.system.count(node)
        for _ in until_deadline(f"{node} to append"):
            now = self.system.count(node)
            if now > least:
                break
            least = now  # One that lost its disk begins to count anew.
        return now > least

    def dies(self) -> bool:
        return any(
            self.system.state(self.node) is State.DEAD
            for _ in until_deadline(f"{self.node} to stop itself")
        )

    def begin(self) -> None:
        """All databases run, on disks of ours."""
        for node in self.env.nodes:
            self.system.start(node)
            self.grows(node)

    def spoiled(self, mode: str, **more: Any) -> dict[str, Any]:
        """Spoil the disk until the database has noticed, and mend it."""
        disk = Disk(self.env, self.system, DiskOptions(modes=(mode,)))
        disk.set_up()
        self.begin()
        seen: dict[str, Any] = {}
        before = len(self.system.said(self.node))
        applied = disk.apply(Planned((self.node,), {"mode": mode, **more}))
        if mode in (fuse.HANG, fuse.SLOW):
            for _ in until_deadline("an operation to wait"):
                if self.layer.command(self.node, "status")["waiting"]:
                    break
        else:
            seen["stopped itself"] = self.dies()
        if mode == fuse.HANG:
            stands_at = self.system.count(self.node)
            self.grows(self.other)
            seen["stands still"] = self.system.count(self.node) == stands_at
        seen["others go on"] = self.grows(self.other)
        undone = disk.undo()
        seen["goes on"] = self.grows(self.node)
        again = disk.undo()
        facts = undone.observed.pop(self.node)
        new = self.system.said(self.node)[before:]
        words = ("Errno 5", "Errno 28", "Errno 30", "short write", "Interrupted")
        return {
            **seen,
            "said": [word for word in words if word in new],
            "counted": sorted(name for name in ("failed", "short", "held") if facts[name]),
            "others observed": undone.observed,
            "bit": undone.took_effect,
            "bit again": again.took_effect,
            "errors": {**applied.errors, **undone.errors, **again.errors},
        }

    def killed_on_a_hung_disk(self) -> dict[str, Any]:
        """A process that waits for its disk can be killed."""
        disk = Disk(self.env, self.system, DiskOptions(modes=(fuse.HANG,)))
        disk.set_up()
        self.begin()
        disk.apply(Planned((self.node,), {"mode": fuse.HANG}))
        for _ in until_deadline("an operation to wait"):
            if self.layer.command(self.node, "status")["waiting"]:
                break
        self.system.kill(self.node)
        state = self.system.state(self.node)
        disk.undo()
        return {"killed": state, "goes on": self.grows(self.node)}

    def signalled_on_a_hung_disk(self) -> dict[str, Any]:
        """Neither a pause nor a freeze interrupts the wait, but a later kill does."""
        disk = Disk(self.env, self.system, DiskOptions(modes=(fuse.HANG,)))
        disk.set_up()
        self.begin()
        disk.apply(Planned((self.node,), {"mode": fuse.HANG}))
        for _ in until_deadline("an operation to wait"):
            if (before := self.layer.command(self.node, "status"))["waiting"]:
                break
        self.system.pause(self.node)
        self.system.resume(self.node)
        frozen = bool(self.env.freeze(self.node)) and self.env.thaw(self.node)
        count = self.layer.command(self.node, "status")["interrupted"] - before["interrupted"]
        self.system.kill(self.node)
        disk.undo()
        return {"frozen": frozen, "interrupted": count, "goes on": self.grows(self.node)}

    def without_power(
        self, unsynced: str, lie: bool = False, names: str = "posix"
    ) -> dict[str, Any]:
        """Cut the power while there are files and lines that were not flushed."""
        options = PowerOptions(unsynced=(unsynced,), lie=lie, writeback_ms=3_600_000, names=names)
        power = Power(self.env, self.system, options)
        power.set_up()
        self.begin()
        data = shlex.quote(self.system.data_dir(self.node))
        script = f"""\
cd {data} && echo old >flushed && sync flushed . && mv flushed moved && echo new >>moved
echo x >unflushed
"""
        check(self.node, "writing", self.env.run(self.node, script))
        self.grows(self.node)  # the log is flushed after that
        applied = power.apply(Planned((self.node,), {"unsynced": unsynced, "seed": "s"}))
        told = self.system.count(self.node)
        names = self.env.run(self.node, f"cd {data} && ls; cat flushed moved").out.split()
        state = self.system.state(self.node)
        lines = self.system.lines(self.node) if "log" in names else 0
        undone = power.undo()
        goes_on = self.grows(self.node)
        power.undo()
        return {
            "state": state,
            "nothing that was flushed is lost": lines >= told,
            "left": names,
            "lost names": applied.observed[self.node]["lost_names"],
            "lost bytes": applied.observed[self.node]["lost_bytes"] > 0,
            "bit": applied.took_effect,
            "goes on": goes_on,
            "errors": {**applied.errors, **undone.errors},
        }

    def without_power_and_with_a_mapped_file(self) -> dict[str, Any]:
        """A process whose memory is a file can be killed, and what it changed there is lost."""
        power = Power(self.env, self.system, PowerOptions())
        power.set_up()
        log = f"{self.env.log_dir(self.node)}/log"
        argv = [self.env.python(self.node), "-c", _MAP, self.system.data_dir(self.node)]
        process.start(self.env, self.node, "db", argv, log)
        for _ in until_deadline("the file to be mapped"):
            if "mapped" in self.system.said(self.node):
                break
        applied = power.apply(Planned((self.node,), {"unsynced": "lose", "seed": "s"}))
        script = f"tr -d '\\0' <{shlex.quote(self.system.data_dir(self.node))}/map"
        left = check(self.node, "reading", self.env.run(self.node, script))
        power.undo()
        return {"errors": applied.errors, "bit": applied.took_effect, "left": left}

    def without_power_after_synchronous_writes(self) -> dict[str, Any]:
        """A write with O_DSYNC or RWF_DSYNC makes only its own page durable."""
        power = Power(self.env, self.system, PowerOptions())
        power.set_up()
        path = shlex.quote(f"{self.system.data_dir(self.node)}/file")
        script = f"{self.env.python(self.node)} -c {shlex.quote(_WRITE_THROUGH)} {path}"
        check(self.node, "writing", self.env.run(self.node, script))
        power.apply(Planned((self.node,), {"unsynced": "lose", "seed": "s"}))
        left = check(self.node, "reading", self.env.run(self.node, f"tr -d '\\0' <{path}"))
        power.undo()
        return {"left": left}

    def killed_in_the_middle_of_a_write(self) -> dict[str, Any]:
        """What was being written when the power went may be there, though nobody was told."""
        power = Power(self.env, self.system, PowerOptions())
        power.set_up()
        self.begin()
        self.layer.command(self.node, "cut")
        for _ in until_deadline("an operation to wait"):
            if self.layer.command(self.node, "status")["waiting"]:
                break
        self.system.kill(self.node)
        told = self.system.count(self.node)
        self.layer.restore(self.node, "keep")
        return {"lines more than told": self.system.lines(self.node) - told}

    def served_by_nobody(self) -> dict[str, Any]:
        """The process behind a disk has died: one node fails, the others are mended."""
        disk = Disk(self.env, self.system, DiskOptions())
        disk.set_up()
        self.begin()
        disk.apply(Planned(self.env.nodes, {"mode": fuse.READONLY}))
        process.kill(self.env, self.node, "labrys-disk")
        undone = disk.undo()
        seen = {
            "errors": sorted(undone.errors),
            "mended": sorted(undone.done),
            "others go on": self.grows(self.other),
        }
        for node in self.env.nodes:
            self.system.kill(node)
        disk.set_up()
        self.begin()
        return {**seen, "set up again": self.grows(self.node)}

    def left_by_a_dead_rig(self) -> dict[str, Any]:
        """Another rig finds a disk that hangs: it takes it away and puts its own there."""
        disk = Disk(self.env, self.system, DiskOptions())
        disk.set_up()
        self.begin()
        disk.apply(Planned(self.env.nodes, {"mode": fuse.HANG}))
        for node in self.env.nodes:
            self.system.kill(node)
        fresh = Layer(self.env, self.system)
        fresh._token = "another"
        for node in self.env.nodes:
            fresh.mount(node)
        script = f"ls -A {shlex.quote(self.system.data_dir(self.node))}"
        empty = check(self.node, "listing", self.env.run(self.node, script))
        self.begin()
        return {"empty": not empty, "mounts": self.mounts(), "goes on": self.grows(self.node)}

    def installed(self) -> dict[str, Any]:
        """What was in the data folder is on the disk, also after a power failure."""
        node, data = self.node, shlex.quote(self.system.data_dir(self.node))

        def run(script: str) -> str:
            return check(node, "using its data", self.env.run(node, f"cd {data} && {script}"))

        self.system.kill(node)
        self.layer.unmount(node)
        self.env.upload(node, {"data/first/rows": b"row"})
        run("ln first/rows hard && ln -s first/rows soft && chmod 600 hard && chmod 700 . first")
        listing = "cat soft; find . -printf '%p %y %m %U %n %T@\\n' | sort"
        before = run(listing)
        self.layer.mount(node)
        is_same = run(listing) == before
        self.env.upload(node, {"data/later": b", later"})
        uploaded = run("cat soft later")
        self.layer.command(node, "cut")
        self.layer.restore(node)
        left = run("cat hard")
        self.layer.unmount(node)
        run("find . -mindepth 1 -delete")
        return {"is the same": is_same, "uploaded": uploaded, "left": left}

    def torn_down(self) -> dict[str, Any]:
        """Nothing is left of the disks, unless a database runs on them."""
        disk = Disk(self.env, self.system, DiskOptions())
        disk.set_up()
        self.begin()
        disk.apply(Planned((self.node,), {"mode": fuse.SLOW, "slow_ms": 60_000}))
        disk.tear_down()
        running = {"mounts": self.mounts(), "goes on": self.grows(self.node)}
        for node in self.env.nodes:
            self.system.kill(node)
        for _ in range(2):
            disk.tear_down()
        pids = [process.state(self.env, node, "labrys-disk") for node in self.env.nodes]
        return {"running": running, "mounts": self.mounts(), "processes": pids}

    def mounts(self) -> list[int]:
        """How many disks of ours are mounted in each node."""
        found = []
        for node in self.env.nodes:
            data = self.system.data_dir(node)
            said = self.env.run(node, f"grep -c ' {data} fuse ' /proc/mounts").out
            found.append(int(said))
        return found


EXPECTED: dict[str, dict[str, Any]] = {
    "error": {"said": ["Errno 5"], "counted": ["failed"], "stopped itself": True},
    "readonly": {"said": ["Errno 30"], "counted": ["failed"], "stopped itself": True},
    "full": {
        "said": ["Errno 28", "short write"],
        "counted": ["failed", "short"],
        "stopped itself": True,
    },
    "hang": {"said": [], "counted": ["held"], "stands still": True},
    "slow": {"said": [], "counted": ["held"]},
    "lost-flush": {"said": ["Errno 5"], "counted": ["failed"], "stopped itself": True},
}
"""By mode: what is seen besides `ALWAYS`."""

INSTALLED = {"is the same": True, "uploaded": "row, later", "left": "row"}
ALWAYS: dict[str, Any] = {
    "others go on": True,
    "goes on": True,
    "others observed": {},
    "bit": True,
    "bit again": False,
    "errors": {},
}
PLANS: dict[str, dict[str, Any]] = {
    "error": {"operation": "fsync"},
    "readonly": {},
    "full": {"room_bytes": 150},
    "hang": {},
    "slow": {"slow_ms": 100},
    "lost-flush": {},
}
