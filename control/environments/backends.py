"""The eleven backends, with the facts in which they differ.

An environment is what `--env` names. A backend is more specific: the same environment works
differently for some kinds of system. Code that needs to know something about a backend reads a
field of `Backend`; if no field answers its question, add one here.
"""

from collections.abc import Mapping
from typing import Any, Final

import msgspec
from msgspec.structs import replace

AUTO: Final = "auto"
"""The environment of a test until the machine has been asked which ones work."""
RAFTKV: Final = "raftkv"
"""The system that has a simulator of its own."""

_HERE: Final = "labrys.control.environments"


class Backend(msgspec.Struct, frozen=True, kw_only=True):
    """One way to run nodes, with what it can do and what it needs."""

    name: str
    env: str
    """The environment that specs and results name."""
    description: str = ""
    environment_class: str | None = None
    """Names the class whose capabilities faults can use, as `module:name`."""
    probe: str | None = None
    """Names a function that returns why this machine cannot run the backend, or None."""
    is_simulated: bool = False
    """Time is virtual, and the same seed reproduces a run exactly."""
    runs_programs: bool = True
    """The nodes are processes, and not objects inside labrys."""
    has_network: bool = True
    """The nodes have addresses. Otherwise labrys carries their messages."""
    shares_files: bool = False
    """The nodes see the files and programs of this machine."""
    uses_namespaces: bool = False
    """The process that runs the test has to enter network namespaces first."""
    uses_docker: bool = False
    uses_hosts: bool = False
    """The nodes are the machines that `--hosts` names."""
    uses_given_containers: bool = False
    """The nodes are containers that the user defines. They may hold data from before the test."""
    owns_processes: bool = True
    """labrys starts the database as a process of the node, not in a container of its own."""
    simulates_containers: bool = False
    """The nodes run from images, without the Docker engine."""
    is_attached: bool = False
    """The nodes were running before the test, and keep running after it."""
    ends_with_labrys: bool = False
    """The nodes cannot outlive labrys, so several tests can also run at the same time."""
    has_gates: bool = False
    """labrys can hold the messages of real nodes, which moves need."""
    refused_faults: Mapping[str, str] = {}
    """Why a kind of fault is not available, beyond the capabilities of the environment."""
    refused_events: Mapping[str, str] = {}
    """Why a fault cannot wait for an event."""

    @property
    def can_draw_messages(self) -> bool:
        """Whether `labrys replay --diagram` can show the messages of a run."""
        return self.is_simulated or not self.has_network

    @property
    def can_cut_responses(self) -> bool:
        """Whether the fault `answers` has the mode `cut`."""
        return self.is_simulated and self.runs_programs and self.has_network


_SIMULATED_EVENTS: Final = ("send", "unflushed", "stall", "maintenance", "call", "reply")
_REAL: Final = Backend(
    name="",
    env="",
    refused_faults={"fragment": "only the simulator can split TCP data; use --env sim"},
    refused_events=dict.fromkeys(
        _SIMULATED_EVENTS,
        "this event needs --env sim; real nodes support only the events request, ack, log and file",
    ),
)


def _without_faulty_disks(reason: str) -> Backend:
    """Return real nodes that cannot mount the file system on which these faults depend."""
    events = {**_REAL.refused_events, "file": reason}
    faults = {**_REAL.refused_faults, **dict.fromkeys(("disk", "power"), reason)}
    return replace(_REAL, refused_faults=faults, refused_events=events)


NETNS: Final = replace(
    _REAL,
    name="netns",
    env="netns",
    description="network namespaces with real iptables",
    environment_class=f"{_HERE}.netns:NetnsEnvironment",
    probe=f"{_HERE}.netns:probe",
    shares_files=True,
    uses_namespaces=True,
    has_gates=True,
    ends_with_labrys=True,
)
DOCKER: Final = replace(
    _REAL,
    name="docker",
    env="docker",
    description="containers in which labrys installs the system",
    environment_class=f"{_HERE}.docker.environment:DockerEnvironment",
    probe=f"{_HERE}.docker.environment:probe",
    uses_docker=True,
    has_gates=True,
)
IMAGE: Final = replace(
    DOCKER,
    name="image",
    description="containers from the system's own image",
    owns_processes=False,
    has_gates=False,
)
COMPOSE: Final = replace(
    _without_faulty_disks(
        "labrys must mount the faulty disk before the database starts; in containers, this is only "
        "possible if the system class sets `image`"
    ),
    name="compose",
    env="containers",
    description="the services of a compose file, started for the test",
    environment_class=f"{_HERE}.docker.containers.user_cluster:ContainersEnvironment",
    probe=f"{_HERE}.docker.engine:obstacle",
    uses_docker=True,
    uses_given_containers=True,
    owns_processes=False,
)
ATTACH: Final = replace(
    COMPOSE,
    name="attach",
    env="attached",
    description="containers that are already running",
    is_attached=True,
    refused_faults={
        **COMPOSE.refused_faults,
        "clock": "labrys must start the containers itself; use --compose without --attach",
    },
)
SSH: Final = replace(
    _REAL,
    name="ssh",
    env="ssh",
    description="other hosts, reached over SSH",
    environment_class=f"{_HERE}.ssh.environment:SshEnvironment",
    probe=f"{_HERE}.ssh.environment:probe",
    uses_hosts=True,
)
LOCAL: Final = replace(
    _without_faulty_disks(
        "a faulty disk needs its own mount, which plain processes do not have; use --env sim"
    ),
    name="local",
    env="local",
    description="plain processes, for programs written for Maelstrom",
    probe=f"{_HERE}.registry:_probe_local",
    has_network=False,
    shares_files=True,
    ends_with_labrys=True,
)
SIM: Final = Backend(
    name="sim-programs",
    env="sim",
    description="unchanged programs in virtual time",
    is_simulated=True,
    shares_files=True,
    ends_with_labrys=True,
)
SIM_RAFTKV: Final = replace(
    SIM,
    name="sim-raftkv",
    description="raftkv simulated in the labrys process, with its invariants checked at every step",
    runs_programs=False,
    refused_faults={
        "answers": (
            "the simulated clients of raftkv do not use the network; use --env netns or docker"
        ),
        "fragment": "the simulated raftkv exchanges whole messages instead of TCP data",
        "silence": "the simulated raftkv has no TCP connections; use --env netns or docker",
        "upgrade": "the simulated raftkv has only one version",
        "age": "the simulated raftkv does not run its timers by the clocks of its nodes",
    },
    refused_events=dict.fromkeys(
        ("file", *_SIMULATED_EVENTS),
        "the simulated raftkv supports only the events request, ack and log",
    ),
)
SIM_MAELSTROM: Final = replace(
    SIM,
    name="sim-maelstrom",
    description="programs written for Maelstrom, in virtual time",
    has_network=False,
    refused_events=dict.fromkeys(("call", "reply"), "Maelstrom nodes have no TCP connections"),
)
SIM_CONTAINERS: Final = replace(
    SIM,
    name="sim-containers",
    description="compose services or a container image, simulated in virtual time",
    shares_files=False,
    simulates_containers=True,
    refused_faults={"upgrade": "labrys cannot install another version in a container"},
)

_DEFAULTS: Final = {each.env: each for each in (DOCKER, NETNS, SSH, SIM, COMPOSE, ATTACH, LOCAL)}
BACKENDS: Final = (
    NETNS,
    DOCKER,
    IMAGE,
    COMPOSE,
    ATTACH,
    SSH,
    LOCAL,
    SIM_RAFTKV,
    SIM,
    SIM_MAELSTROM,
    SIM_CONTAINERS,
)
ENVIRONMENTS: Final = (AUTO, *_DEFAULTS)


def backend_of(env: str | None) -> Backend:
    """Return the usual backend of an environment, without loading the code of any system.

    For `auto`, and for a name that a stored run of another version has, nothing is known.
    """
    name = env or ""
    return _DEFAULTS.get(name) or replace(_REAL, name=name, env=name)


def backend_for(env: str, name: str, system: Any, *, has_compose: bool = False) -> Backend:
    """Return the backend on which the system class called `name` runs in an environment."""
    usual = backend_of(env)
    if usual.is_simulated and (has_compose or system.image is not None):
        return SIM_CONTAINERS
    if usual.is_simulated:
        return SIM_RAFTKV if name == RAFTKV else SIM_MAELSTROM if system._speaks_lines else SIM
    return IMAGE if usual is DOCKER and system.image is not None else usual
