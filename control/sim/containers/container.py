"""A simulated machine that runs one container, and restarts it by its policy."""

import filecmp
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path, PurePosixPath
from typing import Any, Final, Protocol

from labrys.control.environments.backends import DOCKER
from labrys.control.environments.process import State
from labrys.control.environments.supervisor import assertion_variables
from labrys.control.errors import MachineError
from labrys.control.sim.containers import name_server
from labrys.control.sim.containers.health import Health
from labrys.control.sim.containers.layer import KERNEL_FILES, LOGS, Layer
from labrys.control.sim.native.build import Container
from labrys.control.sim.native.guest import NativeGuest
from labrys.control.sim.native.process import NativeProcess
from labrys.control.sim.programs.machine import OwnMachine
from labrys.control.sim.simulator import MS_NS, SECOND_NS, Timer
from labrys.control.spec.compose.service import Service
from labrys.control.spec.compose.systems import VOLUMES

_FIRST_DELAY_NS: Final = 100 * MS_NS
_DELAY_MAX_NS: Final = 60 * SECOND_NS
_STABLE_MS: Final = 10_000
"""As in Docker, the delay before a restart doubles unless the container has run for so long."""
_PID_BELOW_INIT: Final = 7


class Surroundings(Protocol):
    """What a container has of the others."""

    gateway: str

    def addresses_of(self, asker: str, name: str) -> Sequence[str]:
        """Return what a name resolves to for a machine."""

    def name_at(self, asker: str, address: str) -> str | None:
        """Return the name of an address for a machine."""

    def shares_volumes(self, machine: str) -> bool:
        """Whether another machine has one of its volumes."""

    def shares_network(self, machine: str) -> bool:
        """Whether another machine has its address."""


class ContainerMachine(OwnMachine):
    """The machine of one container, which need not be a node."""

    service: Service
    """It is known after `create`."""

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.data_dir = f"{self.inside}/{VOLUMES}"
        self.volumes = self.home / VOLUMES
        """The folder with the volumes that its faults can hit."""
        self.volumes.mkdir()
        self.is_created = False
        self.health: Health | None = None
        self.exit_code: int | None = None
        """Of its last process, if that has ended by itself."""
        self.on_exit: Callable[[], None] = lambda: None
        self._restart: Timer | None = None
        self._restarts = 0
        self._delay_ns = 0

    def create(
        self,
        service: Service,
        volumes: Mapping[str, Path],
        around: Surroundings,
        native: NativeGuest,
    ) -> None:
        """Prepare its files; `volumes` has the place of each by its key. Raises MachineError."""
        self.service, self.around, self._native = service, around, native
        self._stop_signal, self._grace_ns = service.stop_signal, service.grace_ns
        self.health = None if service.check is None else Health(self.world, service.check)
        folder = self.zygote.root / f"{self.name}.layer"
        try:
            self.layer = Layer(service, folder, volumes, self.logs if self.is_node else None)
        except OSError as error:
            raise MachineError(f"{service.entry}: cannot create its files: {error}") from error
        self.is_created = True

    @property
    def state(self) -> State:
        """See `BaseMachine`. Docker calls a container running while it waits to restart it."""
        return State.RUNNING if self._restart is not None else super().state

    @property
    def has_interface(self) -> bool:
        """Docker removes the interface of a container that has stopped."""
        return self.process is not None

    @property
    def is_listening(self) -> bool:
        """Whether other machines can connect to one of its ports."""
        ports = self.sockets.bound_ports.by_port.values() if self.sockets else ()
        return any("0.0.0.0" in links.values() for links in ports)

    def is_unchanged(self, file: Path) -> bool:
        """Whether a file of a volume is as in the folder or image that the volume began with."""
        if (source := self.source_of(file)) is not None and not file.is_symlink():
            with suppress(OSError):  # the run has created it
                return filecmp.cmp(file, source, shallow=False)
        return False

    def written_folder(self, folder: PurePosixPath) -> Path | None:
        """See `Layer`. Return None if there is no container yet, or a link leads out of the run."""
        return self.followed(self.layer.written_folder(folder)) if self.is_created else None

    def source_of(self, path: Path) -> Path | None:
        """Return the same path in the folder or image that its volume began with, if any."""
        for volume, source in self.layer.first_contents.items() if self.is_created else ():
            if path.is_relative_to(volume):
                return source / path.relative_to(volume)
        return None

    def _copy_files(self, into: Path) -> None:
        """See `BaseMachine`; without the user's files that the run has not changed."""
        super()._copy_files(into)
        for copy in [*into.rglob("*")]:
            if self.is_unchanged(self.home.resolve() / copy.relative_to(into)):
                copy.unlink()

    def start_container(self) -> None:
        """Start it as `docker start` does, unless it is running."""
        if self.process is None:
            self._restarts = self._delay_ns = 0
            self._start()

    def kill(self) -> None:
        """Kill it as `docker kill` does, after which no restart policy applies."""
        self._cancel_restart()
        super().kill()

    def has_exited(self, code: int | None = None) -> None:
        self.exit_code, policy = code, self.service.restart
        if code or self.is_node:  # a job is meant to end
            super().has_exited(code)
        if self._stopping is not None:  # No restart policy applies after `docker stop`.
            return
        is_wanted = policy.after_failure if code else policy.after_success
        if is_wanted and not 0 < policy.attempts_max <= self._restarts:
            self._restarts += 1
            doubled_ns = 0 if self.age_ms() >= _STABLE_MS else 2 * self._delay_ns
            self._delay_ns = min(max(doubled_ns, _FIRST_DELAY_NS), _DELAY_MAX_NS)
            self._restart = self.world.timer(self.world.now_ns + self._delay_ns, self._start_again)
        self.on_exit()

    def _start_again(self) -> None:
        if self.is_frozen:
            self._restart = self.world.timer(self.world.now_ns + _FIRST_DELAY_NS, self._start_again)
        else:
            self._start()

    def _cancel_restart(self) -> None:
        if self._restart is not None:
            self._restart.cancel()
            self._restart = None

    def _start(self) -> None:
        self._cancel_restart()
        self.exit_code = None
        is_checked = self.health is not None and not self.health.has_passed
        kind = partial(ContainerProcess, facts=self._facts(is_checked), around=self._command())
        self._native.start_as(self, self.service.argv, {}, kind)
        if is_checked and self.health is not None and self.process is not None:
            self.health.begin(self.process)

    def _command(self) -> list[str]:
        service, gateway = self.service, self.around.gateway
        hosts = [("localhost", "127.0.0.1"), ("localhost ip6-localhost ip6-loopback", "::1")]
        hosts += [(name, at.replace("host-gateway", gateway)) for name, at in service.extra_hosts]
        hosts += [(service.hostname, self.host)]
        etc = {
            "hosts": "".join(f"{address}\t{name}\n" for name, address in hosts),
            "hostname": f"{service.hostname}\n",
            "resolv.conf": f"nameserver {name_server.ADDRESS}\noptions ndots:0\n",
        }
        try:
            return self.layer.command(etc)
        except OSError as error:
            raise MachineError(f"{service.entry}: cannot create its files: {error}") from error

    def _facts(self, is_checked: bool) -> dict[str, Any]:
        """Return what the kernel is told in place of the usual."""
        service = self.service
        assertions = assertion_variables(LOGS, self.lives) if self.is_node else {}
        return {
            "node": service.hostname,
            "place": KERNEL_FILES,
            "home": service.workdir,
            "environ": {**service.environ, **assertions},
            "first_pid": _PID_BELOW_INIT if service.has_init else 1,
            "container": Container(
                is_one=True,
                built_s=service.image.built_s,
                ids=" ".join(map(str, service.ids)),
                capabilities=service.capabilities,
                volumes=self.layer.targets_below(self.volumes),
                check=service.check.argv if service.check and is_checked else (),
                keeps_input_open=service.keeps_input_open,
                shares_volumes=self.around.shares_volumes(self.name),
                shares_network=self.around.shares_network(self.name),
            ),
        }


class ContainerProcess(NativeProcess):
    """One run of a container."""

    _machine: ContainerMachine
    _hashes_files = False
    """The digest of its image stands for them."""

    def __init__(self, *args: Any, facts: Mapping[str, Any], **more: Any) -> None:
        self._facts = facts
        super().__init__(*args, **more)
        self.real_env = DOCKER.env

    def _spawn(self, wish: dict[str, Any]) -> tuple[int, int]:
        return super()._spawn({**wish, **self._facts})

    def _nsenter_options(self) -> Sequence[str]:
        """It mounts its own overlays as its root, so it needs no view."""
        return self._machine.zygote.nsenter_options

    def _on_resolve(self, link: int, query: bytes) -> None:
        around = self._machine.around
        found = name_server.answer(
            query, partial(around.addresses_of, self.name), partial(around.name_at, self.name)
        )
        if found is not None:
            self.add_event("received", link, (found, (name_server.ADDRESS, name_server.PORT)))

    def _on_check_output(self, data: bytes) -> None:
        assert self._machine.health is not None, "it has a check"
        self._machine.health.take_output(data)

    def _on_checked(self, code: int) -> None:
        assert self._machine.health is not None, "it has a check"
        self._machine.health.take_exit_code(self, code)
