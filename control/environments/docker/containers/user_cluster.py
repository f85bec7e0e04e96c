"""Nodes that are containers of a user's own cluster, with a container of labrys beside each.

The image of a database need not have a shell, so scripts run in the container beside it, the
sidecar. It shares the network of the database: iptables rules and queues there act on the
database's packets. Kills and pauses go through the Docker engine (see `program`).

A killed container gets a new network when it starts, and perhaps another address. The sidecar keeps
the old network until then, so faults can begin and end on a dead node too. `start` moves it to the
new network, takes the rules along, and starts the processes of faults again, such as the one that
delays packets. The same happens soon after a start by Docker's `restart:`. Containers of the user
that share the network of a node are restarted then, or they would stay behind in the old one.
"""

import threading
import time
from collections.abc import Callable, Mapping
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from secrets import token_hex
from typing import Final

import requests
from docker.errors import APIError, DockerException, NotFound
from docker.models.containers import Container
from docker.types import Mount

from labrys.control.base.host.relaunched import is_in_control_container
from labrys.control.environments import process
from labrys.control.environments.base import Output, check, on_nodes
from labrys.control.environments.docker import engine
from labrys.control.environments.docker.containers import (
    compose,
    discovery,
    isolation,
    networks,
    project,
)
from labrys.control.environments.docker.containers import jobs as _jobs
from labrys.control.environments.docker.containers import others as _others
from labrys.control.environments.docker.containers.container import Program, Programs, variables
from labrys.control.environments.docker.containers.copies import Copies
from labrys.control.environments.docker.containers.discovery import ATTACHED, Cluster
from labrys.control.environments.docker.containers.log_options import keeping_all_on
from labrys.control.environments.docker.containers.supervisor import (
    LOG_VOLUME,
    ContainerSupervisor,
    put_assertions_aside,
)
from labrys.control.environments.docker.environment import ContainerNodes
from labrys.control.environments.docker.node_image import ensure_image
from labrys.control.environments.process import State
from labrys.control.environments.supervisor import Origin, assertion_variables
from labrys.control.errors import ClusterError, MachineError, UsageError
from labrys.workloads.client import UnavailableError

_KILLED: Final = "/var/lib/labrys/killed"
_PAUSED: Final = "/var/lib/labrys/paused"
"""Files in a sidecar while its database is killed or paused by labrys, for `restore`."""

_RUNS_WITHIN_S: Final = 60.0
_POLL_S: Final = 0.05
_ATTEMPTS_MAX: Final = 10
"""To start a sidecar beside a container that ends again and again."""

_OUR_RULES: Final = """\
for table in filter mangle; do
    iptables-save -c -t $table | grep -e '^[*]' -e LABRYS -e '^COMMIT'
done
"""
_END_PROCESSES: Final = """\
for file in /var/lib/labrys/*.pid; do
    { read -r pid _; } 2>/dev/null <"$file" || continue
    name=${file##*/}
    tr '\\0' '\\t' <"/proc/$pid/cmdline" 2>/dev/null | grep "/${name%.pid}.py" || continue
    kill -s TERM "$pid"
    polls=50
    while kill -0 "$pid" 2>/dev/null && [ $polls -gt 0 ]; do polls=$((polls - 1)); sleep 0.01; done
done
rm -f /var/lib/labrys/*.pid
"""
"""Ends the processes of faults (see `nemesis.helper`), and prints their arguments."""
_WITHOUT_OUR_RULES: Final = """\
for table in filter mangle; do
    iptables-save -c -t $table | grep -v LABRYS | iptables-restore -w 5 -c -T $table || exit
done
"""


class _NoAddressError(UnavailableError, requests.ConnectionError, ConnectionRefusedError):
    """Also what sockets and `requests` raise for a dead node, since systems catch those."""


class ContainersEnvironment(Programs, ContainerNodes):
    """The containers of a cluster that runs already, or that compose starts for the run."""

    def __init__(
        self,
        nodes: tuple[str, ...],
        run_dir: Path,
        say: Callable[[str], None],
        cluster: Cluster,
        environ: Callable[[str], Mapping[str, str]] = lambda node: {},
    ) -> None:
        """`cluster` has a service for each node; `environ` returns what faults need there."""
        super().__init__(nodes, run_dir, say)
        self._cluster = cluster
        self._needs: frozenset[str] = frozenset()
        self._processes: dict[str, str] = {}
        """By node: the container whose processes the sidecar sees, if faults need that."""
        self._environ = environ
        self.programs: dict[str, Program] = {}
        self._owners: dict[str, Program] = {}
        """By node: the container whose network it has; mostly its own."""
        self._for_clients: dict[str, str] = {}
        """By node: the network in which clients reach it."""
        self.client_ports = dict(zip(nodes, cluster.ports, strict=False))
        """By node: the port for clients, if it is not that of the system."""
        self._addresses: dict[str, networks.Addresses] = {}
        """By node: what stands for it in iptables rules; see `rule_addresses`."""
        self._joined: dict[str, str] = {}
        """By node: when the container started whose network the sidecar shares."""
        self._locks = {node: threading.RLock() for node in nodes}
        """Held while a sidecar moves: scripts have to wait."""
        self._moving = threading.Lock()
        self._deaths = _others.Deaths(say)
        self._others = _others.Others(self._deaths)
        self._undecided: list[Container] = []
        """Other services that may be jobs, though they have not ended in time."""
        self._follows = False
        """Whether the sidecars are there, and follow containers that Docker starts."""
        self._not_followed: dict[str, ClusterError] = {}
        self.supervisor = ContainerSupervisor(
            Origin.GIVEN, self, self.programs, lambda node, launch: self.start(node)
        )

    @property
    def name(self) -> str:
        """The name of this environment."""
        return "attached" if self._cluster.model is None else "containers"

    def require(self, needs: frozenset[str]) -> None:
        """Let sidecars see the processes of databases that compose starts, if faults need it."""
        self._needs = needs

    def provision(self) -> None:
        """Find or start the containers, and start a sidecar for each.

        Raises UsageError for containers in which faults cannot be injected.
        """
        image = ensure_image(self._say)
        prefix = f"labrys-{token_hex(4)}"
        try:
            found = self._found(image)
            owners = discovery.owners(dict(zip(self._cluster.services, found, strict=True)))
            since_s = time.time() if self._cluster.model is None else 1
            for node, container, owner in zip(self._nodes, found, owners.values(), strict=True):
                program = self.programs[node] = Program(node, container, since_s)
                self._owners[node] = program if owner is container else Program(node, owner)
                program.watch(partial(self._after_change, node))
                program.follow()
            self._await_others(image)
            for node in self._nodes:
                self._await_running(node)
                self._addresses[node] = self._addresses_now(node)
            self._for_clients = networks.for_clients(
                self.engine(),
                {node: owner.container for node, owner in self._owners.items()},
                may_join=self._cluster.model is not None or is_in_control_container(),
            )
            on_nodes(self._nodes, lambda node: self._add_sidecar(node, image, f"{prefix}-{node}"))
        except (DockerException, requests.RequestException) as error:
            raise MachineError(f"docker: the engine refused: {error}") from error
        on_nodes(self._nodes, self._prepare)
        self._follows = True
        self._say(", ".join(map(self._introduced, self._nodes)))
        on_nodes(self._nodes, self._after_change)

    def address(self, node: str) -> str:
        """Return the address at which clients reach the database.

        Raises UnavailableError while it is dead: any other container may get its last address.
        """
        state = self.programs[node].container.attrs["State"]
        if address := state["Running"] and self._addresses_now(node).get(self._for_clients[node]):
            return str(address)
        why = f"service {self._entry(node)}, exit code {state['ExitCode']}"
        raise _NoAddressError("no-address", f"{node} is dead ({why}), so it has no address")

    def rule_addresses(self, node: str) -> Mapping[str, str]:
        """Return by network what stands for the node in iptables rules, also while it is dead."""
        return self._addresses[node]

    def run(self, node: str, script: str, *, timeout_s: float = 10.0) -> Output:
        """Run `script` in the sidecar of `node`."""
        with self._locks[node]:
            return super().run(node, script, timeout_s=timeout_s)

    def start(self, node: str) -> None:
        """Start the database, unless it is running or paused; the faults of its network stay."""
        program = self.programs[node]
        with self._locks[node]:
            if program.state() is State.DEAD:
                put_assertions_aside(self, node)
            program.start()
            has_moved = self._keep_up(node)
        if has_moved:
            self._note_address(node)

    def state(self, node: str) -> State:
        """Return the state of the database, not the pause while its sidecar moves."""
        with self._locks[node]:
            return super().state(node)

    def kill(self, node: str) -> None:
        """Kill the container of the database."""
        with self._locks[node]:
            self._mark(node, _KILLED)
            super().kill(node)

    def pause(self, node: str) -> None:
        """Pause the container of the database."""
        with self._locks[node]:
            self._mark(node, _PAUSED)
            super().pause(node)

    def resume(self, node: str) -> None:
        """Continue it."""
        with self._locks[node]:
            super().resume(node)
            self.run(node, f"rm -f {_PAUSED}")

    def collect_logs(self, node: str, into: Path) -> None:
        """Write the output and the assertions of the database to `into`."""
        with self._locks[node]:
            super().collect_logs(node, into)
            ContainerNodes.collect_logs(self, node, into)
        if node in self._not_followed:
            raise ClusterError(
                f"some faults may not have reached this node: {self._not_followed[node]}"
            )
        if node == self._nodes[0] and node in self.containers:
            self._others.save_logs(into.parent.with_name("services"))
            with self._asked(node, "inspecting the other services"):
                _jobs.assert_no_jobs(self._undecided)

    def destroy(self) -> None:
        """Remove what was started for the run, and restore everything else."""
        self._follows = False
        self._unwatch()
        self._others.unwatch()
        try:
            on_nodes(self.containers, lambda node: restore(self.containers[node]))
        except (DockerException, requests.RequestException) as error:
            raise MachineError(f"docker: clean-up failed, run labrys heal: {error}") from error
        super().destroy()

    def _under_test(self) -> list[Container]:
        return [*super()._under_test(), *(each.container for each in self.programs.values())]

    def _found(self, image: str) -> list[Container]:
        """Return the container of each node; start the cluster before if it is not running."""
        cluster, client = self._cluster, self.engine()
        if cluster.model is None or cluster.folder is None:
            self._say(
                "attach: Antithesis SDK assertions are not checked with --attach; use --compose "
                "without --attach to check them"
            )
            return discovery.attachable(client, cluster)
        self._say(f"compose: starting the cluster in {cluster.folder}")
        plan, labels = (
            isolation.isolated(cluster.model, cluster.folder),
            engine.labels(self.run_dir),
        )
        isolation.announce(plan)
        model = isolation.with_copies(
            client, plan, Copies(client, image, self.run_dir, labels, self._say)
        )
        model = project.one_each(model, cluster.folder, keeping_all_on(client, image, labels))
        model = self._prepared(model, image)
        model = project.on_free_ports(model, networks.published_ports(client), self._say)
        try:
            compose.start(model, cluster.folder, labels)
        except UsageError as error:
            _others.assert_none_failed([*self._of_project().values()])
            if len(model["services"]) == len(self._nodes):
                raise
            hint = "if the test does not need a service, skip it with --without SERVICE"
            raise UsageError(f"{error}\n{hint}") from error
        made = self._of_project()
        return [made[entry] for entry in cluster.services]

    def _of_project(self) -> dict[str, Container]:
        """Return the containers that compose has made, as a spec names them."""
        label = [f"{engine.RUN}={self.run_dir}", discovery.ENTRY]
        made = self.engine().containers.list(all=True, filters={"label": label})
        return {discovery.entry_of(container): container for container in made}

    def _entry(self, node: str) -> str:
        return self._cluster.services[self._nodes.index(node)]

    def _introduced(self, node: str) -> str:
        entry, name = self._entry(node), self.programs[node].container.name
        return f"{node} is {name}" + ("" if entry in (node, name) else f" ({entry})")

    def _await_others(self, image: str) -> None:
        """Wait for the one-shot jobs of the compose file, and watch its other services.

        Raises ClusterError if one has failed.
        """
        model, nodes = self._cluster.model, self._cluster.services
        if model is None:
            return
        others = {entry: each for entry, each in self._of_project().items() if entry not in nodes}
        names = _jobs.possible_jobs(model, [*map(compose.service_of_entry, nodes)])
        jobs = [each for entry, each in others.items() if compose.service_of_entry(entry) in names]
        sockets_of = partial(_others.sockets_of, image=image, labels=engine.labels(self.run_dir))
        self._undecided = _jobs.await_jobs(jobs, sockets_of, self._say)
        self._others.watch(others.values())

    def _await_running(self, node: str) -> None:
        """Wait for a container that Docker starts again, as one does that lacks its peers yet."""
        program = self.programs[node]
        deadline = time.monotonic() + _RUNS_WITHIN_S
        while _is_down(program):
            if program.state() is State.DEAD or time.monotonic() >= deadline:
                service = self._entry(node)
                code = program.container.attrs["State"]["ExitCode"]
                raise ClusterError(
                    f"{service}: its container ended with exit code {code} before the test began"
                    + _jobs.logged(service, program.container)
                )
            time.sleep(_POLL_S)

    def _prepared(self, model: compose.Model, image: str) -> compose.Model:
        """Return the model with labels for the nodes, and what faults and assertions need."""
        if "ptrace" in self._needs:
            on_nodes(self._nodes, lambda node: self._keep_processes(node, image))
        services, volumes = dict(model["services"]), dict(model.get("volumes") or {})
        for node in self._nodes:
            name = project.service_for(self._entry(node))
            service = services[name] = dict(services[name])
            service["labels"] = {**(service.get("labels") or {}), engine.DATABASE: node}
            logs, volume = self.log_dir(node), f"labrys-{node}"
            volumes[volume] = {"driver_opts": LOG_VOLUME}
            service["volumes"] = [*(service.get("volumes") or ()), f"{volume}:{logs}"]
            own = assertion_variables(logs, 0)
            if node in self._processes:
                own |= variables(self._environ(node))
                service["pid"] = self._processes[node]
            service["environment"] = {**(service.get("environment") or {}), **own}
        return {**model, "services": services, "volumes": volumes}

    def _keep_processes(self, node: str, image: str) -> None:
        """Start a container whose processes the database and its sidecar will share.

        Neither can be the first: the processes of a container end with those of its first.
        """
        keeper = self._create(node, image, f"labrys-{token_hex(4)}", {"network_mode": "none"})
        self._processes[node] = f"container:{keeper.id}"

    def _add_sidecar(self, node: str, image: str, name: str) -> None:
        container, owner = self.programs[node].container, self._owners[node]
        self._joined[node] = _started_at(owner)
        labels = engine.labels(self.run_dir, node)
        if self._cluster.model is None:
            labels[ATTACHED] = str(container.id)
        else:
            logs = self.log_dir(node)
            mounts = (each for each in container.attrs["Mounts"] if each["Destination"] == logs)
            self._mounts[node] = [Mount(logs, each["Name"]) for each in mounts]
        host = {"network_mode": f"container:{owner.container.id}", "cap_add": ["NET_ADMIN"]}
        if node in self._processes:
            host |= {"pid_mode": self._processes[node], "cap_add": ["NET_ADMIN", "SYS_PTRACE"]}
        for attempt in range(1, _ATTEMPTS_MAX + 1):
            try:
                self.containers[node] = self._create(node, image, name, host, labels=labels)
                return
            except APIError:
                if attempt == _ATTEMPTS_MAX or not self._has_ended_since_joined(node):
                    raise
                self.engine().api.remove_container(name, v=True, force=True)
                self._await_running(node)

    def _has_ended_since_joined(self, node: str) -> bool:
        owner = self._owners[node]
        return _is_down(owner) or _started_at(owner) != self._joined[node]

    def _after_change(self, node: str) -> None:
        """Follow a container that ended or started, unless labrys did that and has followed."""
        program = self.programs[node]
        if self._follows:
            self._deaths.look_at(program, f"{self._entry(node)} ({node})")
        try:
            with self._locks[node]:
                if not self._follows:
                    return
                if _is_down(program):
                    put_assertions_aside(self, node)
                    return
                has_moved = self._keep_up(node)
            if has_moved:
                self._note_address(node)
        except ClusterError as error:
            self._not_followed[node] = error

    def _keep_up(self, node: str) -> bool:
        """Move the sidecar if the container has another network; return whether it has moved."""
        program, owner = self.programs[node], self._owners[node]
        if owner is not program:
            owner.state()
        if _started_at(owner) == self._joined[node]:
            return False
        try:
            self._follow(node)
        except ClusterError:
            if _is_down(program):
                return False  # its log tells of this end, and the next start tries again
            raise
        self.run(node, f"rm -f {_KILLED}")
        return True

    def _follow(self, node: str) -> None:
        """Move the sidecar to the network that its database has now, with the rules.

        The database is paused meanwhile, or it would reach nodes from which it is separated.
        """
        program = self.programs[node]
        rules = self.run(node, _OUR_RULES).out
        was_running = program.state() is State.RUNNING
        self.pause(node)
        if program.state() is not State.STOPPED:
            self.run(node, f"rm -f {_PAUSED}")
            raise ClusterError(
                f"{node}: its container exited immediately: {program.log(3).strip()}"
            )
        processes = self.run(node, _END_PROCESSES).out.splitlines()
        self._shells[node].close()
        with self._asked(node, "moving to its new network") as sidecar:
            sidecar.restart(timeout=0)
        restored = self.run(node, f"iptables-restore -w 5 -c --noflush <<'END'\n{rules}END\n")
        check(node, "restoring its iptables rules", restored)
        for line in processes:
            argv = line.split("\t")[:-1]
            name = Path(argv[1]).stem
            process.start(self, node, name, argv, f"{self.home(node)}/{name}.log")
        if self._owners[node] is program:
            with self._asked(node, "restarting the containers that share its network"):
                for lodger in networks.lodgers_of(self.engine(), program.container):
                    lodger.restart(timeout=0)
        if was_running:
            self.resume(node)
        self._joined[node] = _started_at(self._owners[node])

    def _note_address(self, node: str) -> None:
        """Correct the rules of all nodes if the container has other addresses than before."""
        with self._moving:
            moves = networks.readdress(self._addresses, node, self._addresses_now(node))
            if not moves:
                return
            for peer, addresses in self._addresses.items():
                if peer != node and {*addresses.values()} & {*moves.values()}:
                    self.programs[peer].state()  # it may have died unnoticed
            script = moved_rules(moves)
            on_nodes(self._nodes, lambda one: check(one, "moving", self.run(one, script)))

    def _addresses_now(self, node: str) -> networks.Addresses:
        places = networks.places_of(self._owners[node].container)
        return {network: place["IPAddress"] for network, place in places.items()}

    def _mark(self, node: str, file: str) -> None:
        check(node, "preparing a fault", self.run(node, f": >{file}"))


def assert_usable(cluster: Cluster) -> None:
    """Raise UsageError if a run cannot use this cluster, before anything is changed."""
    with closing(engine.connect()) as client:
        if cluster.model is None or cluster.folder is None:
            discovery.attachable(client, cluster)
            return
        plan = isolation.isolated(cluster.model, cluster.folder)
        networks.assert_subnets_free(client, plan.model)
        isolation.assert_originals_exist(client, plan)
        isolation.announce(plan)


def restore(sidecar: Container) -> None:
    """Undo what is left of a run in the container that a sidecar is attached to, if it is.

    Raises errors of the engine.
    """
    if ATTACHED not in sidecar.labels:
        return
    with suppress(NotFound):
        assert sidecar.client is not None, "made by a client"
        container = sidecar.client.containers.get(sidecar.labels[ATTACHED])
        if _has(sidecar, _KILLED):
            container.start()
        if _has(sidecar, _PAUSED):
            Program(str(container.name), container).resume()
        container.reload()
        if container.attrs["State"]["Running"]:
            sidecar.restart(timeout=0)  # in the network that the container has now
            code, said = sidecar.exec_run(["/bin/sh", "-c", _WITHOUT_OUR_RULES])
            if code != 0:
                raise ClusterError(f"{container.name}: removing iptables rules failed: {said!r}")


def _has(sidecar: Container, file: str) -> bool:
    try:
        chunks, _ = sidecar.get_archive(file)
    except NotFound:
        return False
    for _ in chunks:  # the connection is free again only after the last one
        pass
    return True


def _is_down(program: Program) -> bool:
    """Whether a container has no process; Docker calls it running while it waits to restart it."""
    return program.state() is State.DEAD or bool(program.container.attrs["State"].get("Restarting"))


def _started_at(program: Program) -> str:
    return str(program.container.attrs["State"]["StartedAt"])


def moved_rules(moves: Mapping[str, str]) -> str:
    """Return the script that replaces addresses in our rules, all at once; the counters stay."""
    # `t` ends the edits of a line after the first that fits: two addresses may be exchanged.
    edits = " ".join(f"-e 's| {old}/32 | {new}/32 |;t'" for old, new in moves.items())
    return f"""\
for table in filter mangle; do
    iptables-save -c -t $table | grep -e '^[*]' -e '^:LABRYS' -e '-A LABRYS' -e '^COMMIT' |
        sed {edits} | iptables-restore -w 5 -c --noflush || exit
done
"""
