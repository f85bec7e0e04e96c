"""Captures the packets of each node, for `--capture-packets`."""

import glob
import shlex
import shutil
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final

from labrys.control.base.secrets.masking import Masker
from labrys.control.environments import process
from labrys.control.environments.backends import Backend
from labrys.control.environments.base import check, on_nodes
from labrys.control.errors import MachineError
from labrys.control.run.diagnostics import node_capture
from labrys.control.run.diagnostics.on_node import source_of
from labrys.control.store.files import originals
from labrys.control.store.files.masked_logs import PACKETS
from labrys.control.store.files.masked_packets import mask_packets
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.stack import parts_of

_FILE: Final = f"{PACKETS}/capture.pcap"
_PROCESS: Final = "labrys-capture"
_BYTES_MAX: Final = 256 << 20
_START_S: Final = 10


class PacketCapture:
    """One process on each node, which writes among that node's logs."""

    def __init__(self, backend: Backend, system: ProcessSystem, say: Callable[[str], None]) -> None:
        self._env = system.env
        self._system = system
        self._shares_hosts = backend.uses_hosts
        self._say = say
        self._started: list[str] = []

    def begin(self) -> None:
        """Start capturing on all nodes. Raises MachineError and ClusterError."""
        on_nodes(self._env.nodes, self._start)

    def end(self) -> None:
        """Stop capturing, and say where that had ended already. Raises ClusterError."""
        for node in sorted(self._started):
            if not process.kill(self._env, node, _PROCESS):
                self._say(f"the packet capture of {node} ended early: {self._last_words(node)}")

    def store(self, run_dir: Path) -> None:
        """Mask the collected files, and move them into the run. Raises OSError."""
        for node in self._started:
            collected = originals.folder_of(run_dir) / "nodes" / node / _FILE
            (run_dir / PACKETS).mkdir(exist_ok=True)
            with suppress(FileNotFoundError):  # The logs of this node could not be collected.
                mask_packets(collected, Masker(found=originals.found(run_dir)))
                shutil.move(collected, run_dir / PACKETS / f"{node}.pcap")

    def _start(self, node: str) -> None:
        env = self._env
        path = f"{env.log_dir(node)}/{_FILE}"
        file, folder = shlex.quote(path), shlex.quote(f"{env.log_dir(node)}/{PACKETS}")
        check(node, "preparing the packet capture", env.run(node, f"mkdir -p {folder}"))
        argv = [env.python(node), "-I", "-S", "-c", source_of(node_capture), path, str(_BYTES_MAX)]
        if self._shares_hosts:
            ports = ",".join(str(part.port) for part in parts_of(self._system) if part.port)
            pid_files = f"{glob.escape(env.home(node))}/*.pid"
            argv += [pid_files, ports, ",".join(map(env.address, env.nodes))]
        process.start(env, node, _PROCESS, argv, self._log(node))
        self._started.append(node)
        wait = (
            f"for _ in $(seq {_START_S * 50}); do [ -s {file} ] && exit; sleep 0.02; done; exit 1"
        )
        if env.run(node, wait, timeout_s=3 * _START_S).code:
            raise MachineError(f"--capture-packets: {node}: {self._last_words(node)}")

    def _log(self, node: str) -> str:
        return f"{self._env.home(node)}/{_PROCESS}.log"

    def _last_words(self, node: str) -> str:
        return self._env.run(node, f"tail -n 1 {shlex.quote(self._log(node))}").out.strip()
