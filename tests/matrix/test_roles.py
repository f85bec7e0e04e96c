"""Systems with roles, in every place and by every way to start: a cache in front of its store, and
the example of docs/roles.md on PostgreSQL."""

import json
import re
import shutil
from itertools import product
from pathlib import Path
from typing import NamedTuple

import pytest
from tests.containers import compose_command, images
from tests.containers.own_cluster import docker
from tests.control.systems.needs import needs_package_of
from tests.matrix import starts, table

TIERS = Path(__file__).parents[1] / "control/systems/tiers"
BOOKING = Path(__file__).parents[2] / "docs/examples/booking"

CUT = {"at_s": 0.8, "hold_s": 2, "kind": "partition", "options": {"shapes": ["app1/database"]}}
KILL = {"at_s": 3, "hold_s": 0.1, "kind": "kill", "options": {"targets": ["database"]}}
SILENCE = {"at_s": 1, "hold_s": 1, "kind": "answers", "options": {"targets": ["db/app"]}}
STALE_READ = r"app1 answered .*partition \(?app1 \| database"
CONTRADICTING_READS = r"returned \d+ on app\d .*partition \(?app1 \| database"


class Row(NamedTuple):
    system: str
    """Its fixture."""
    options: dict
    finding: str | None
    """None: it is valid."""
    stores_data: str | None = None
    """The node whose files an invalid run must keep."""


ROWS = {
    "cache when cut off": Row("tiers", {"cache": True}, STALE_READ, "database"),
    "no cache": Row("tiers", {}, None),
    "books twice": Row("booking", {"idempotent": False}, r"has_one_seat.* len\(seats\) is [2-9]"),
    "books once": Row("booking", {"idempotent": True}, None),
}
CELLS = [
    *product(["cache when cut off", "no cache"], table.PLACES, ["test"]),
    *product(
        ["cache when cut off", "no cache"], ["netns", "sim"], ["suite", "hunt", "mark", "check"]
    ),
    *product(["books twice", "books once"], ["compose", "sim_compose", "netns", "sim"], ["test"]),
]
SAMPLE = [
    ("cache when cut off", "sim", "test"),
    ("no cache", "sim", "test"),
    ("books twice", "sim", "test"),
]


def marks_of(cell):
    return [*table.marks_of(cell[1]), *([] if cell in SAMPLE else [pytest.mark.nightly])]


@pytest.mark.parametrize(
    ("row", "place", "start"), [pytest.param(*cell, marks=marks_of(cell)) for cell in CELLS]
)
def test_a_cell(row, place, start, tmp_path, request):
    system, options, finding, stores_data = ROWS[row]
    if finding == STALE_READ and place not in table.SIMULATED:
        # If the last two writes happen to overlap, the replicas differ, but neither read is stale.
        finding += f"|{CONTRADICTING_READS}"
    fields = {"system_options": options, "seed": 1, "time_limit": 4, "rate": 40}
    ended = getattr(starts, start)(tmp_path, fields | request.getfixturevalue(system))
    request.node.user_properties.append(("matrix", (row, place, start, ended.outcome)))
    assert ended.outcome.partition(":")[0] == ("invalid" if finding else "valid"), ended.said
    assert finding is None or re.search(finding, ended.said), ended.said
    if stores_data:
        starts.assert_data_is_kept(tmp_path, ended, stores_data)


@pytest.mark.parametrize(
    "place",
    [
        pytest.param("sim", marks=table.marks_of("sim")),
        pytest.param("netns", marks=[*table.marks_of("netns"), pytest.mark.nightly]),
    ],
)
def test_the_fixture_knows_the_nodes_by_their_names(place, request, tmp_path):
    fields = {"system": str(TIERS / "system.py"), "system_options": {"cache": True}}
    fields |= request.getfixturevalue(f"in_{place}")
    source = starts._MARKED.format(fields=fields, fixture="cluster") + (
        "    cluster.client().invoke('write', 1, key='k')\n"
        "    cluster.restart('database')\n"
        "    cluster.heal()\n"
        "    cluster.partition(['app2'])\n"
        "    cluster.client('app2').invoke('read', key='k')\n"
        "    cluster.client('app1').invoke('read', key='k')\n"
    )
    ended = starts._of_pytest(tmp_path, source)
    assert "Stale read: app2 answered null" in ended.said
    starts.assert_data_is_kept(tmp_path, ended, "database")


_FAILS_FAST = """
from system import PROGRAM, Tiers  # labrys has a module of this name too

class Fast(Tiers):
    def command(self, node):
        asks = f"import socket; socket.create_connection({self.endpoint('database')}, 0.1)\\n"
        return [self.python(node), "-c", asks + PROGRAM.read_text(), *super().command(node)[2:]]
"""


@pytest.mark.parametrize("place", [pytest.param("sim", marks=table.marks_of("sim"))])
def test_an_application_that_does_not_start_without_its_database_is_valid(place, request, tmp_path):
    shutil.copytree(TIERS, tmp_path, dirs_exist_ok=True)
    (tmp_path / "fast.py").write_text(_FAILS_FAST)
    plan = [CUT, KILL | {"at_s": 1, "options": {"targets": ["app1"]}}]
    fields = {"system": "./fast.py", "fault_plan": plan, "seed": 1, "time_limit": 3, "rate": 20}
    ended = starts.test(tmp_path, fields | request.getfixturevalue(f"in_{place}"))
    assert ended.outcome == "valid", ended.said
    assert "app1 ended: it was restarted while database may have been unavailable" in ended.said


@pytest.fixture
def tiers(row, place, request, tmp_path):
    fields = {"system": str(TIERS / "system.py"), "fault_plan": [CUT, KILL]}
    if ROWS[row].finding and place not in table.SIMULATED:
        # The kill causes stale reads too, and timing would decide which one the headline shows.
        fields["fault_plan"] = [CUT]
    if not place.endswith(("compose", "image")):
        return fields | request.getfixturevalue(f"in_{place}")
    fields |= request.getfixturevalue("in_sim_containers") if place in table.SIMULATED else {}
    image = request.getfixturevalue("tier_image")
    if place.endswith("image"):
        source = (TIERS / "system.py").read_text().replace('self.python(node), "tier.py", ', "")
        source += '\nStore.docker_options = lambda self, node: ["-w", self.home(node)]'
        (tmp_path / "system.py").write_text(f"{source}\nTiers.image = Store.image = {image!r}\n")
        return fields | {"system": str(tmp_path / "system.py")}
    compose_command.needed()
    usual = {"image": image, "dns": ["127.0.0.1"]}  # a dead name is not looked up outside
    app = {**usual, "command": ["8000", "database", "7000", *ROWS[row].options], "scale": 2}
    services = {"app": app, "database": {**usual, "command": ["7000"]}}
    if place in table.SIMULATED:  # where only volumes are kept
        services["database"]["volumes"] = ["/var/lib/labrys"]
    (tmp_path / "compose.yaml").write_text(json.dumps({"services": services}))
    return fields | {"compose": "compose.yaml"}


@pytest.fixture
def booking(row, place, request, tmp_path, monkeypatch):
    fields = {"system": str(BOOKING / "shop.py"), "fault_plan": [SILENCE]}
    if place in ("netns", "compose"):  # On a busy machine, PostgreSQL's first answers take seconds.
        fields["time_limit"] = 24
        # Most requests are reads, so a single outage may not interrupt any booking.
        fields["fault_plan"] = [SILENCE | {"at_s": at_s} for at_s in range(1, 15, 3)]
        if ROWS[row].finding:  # The run ends at the first violation.
            # An outage doubles nothing while the applications reconnect after the previous one.
            fields["fault_plan"] += [SILENCE | {"at_s": at_s} for at_s in range(21, 90, 8)]
            fields["time_limit"] = 95
    if not place.endswith("compose"):
        needs_package_of("postgres")
        return fields | request.getfixturevalue(f"in_{place}")
    fields |= request.getfixturevalue("in_sim_containers") if place in table.SIMULATED else {}
    compose_command.needed()
    monkeypatch.setenv("POSTGRES_IMAGE", request.getfixturevalue("postgres_image"))
    monkeypatch.setenv("PYTHON_IMAGE", request.getfixturevalue("python_image"))
    return fields | {"compose": str(BOOKING / "compose.yaml")}


@pytest.fixture(scope="session")
def tier_image(tmp_path_factory):
    folder = tmp_path_factory.mktemp("tier")
    shutil.copy(TIERS / "tier.py", folder)
    start = 'ENTRYPOINT ["python3", "/tier.py"]'
    yield from images.image_of(folder, "COPY tier.py /", "WORKDIR /var/lib/labrys", start)


@pytest.fixture(scope="session")
def postgres_image(tmp_path_factory):
    yield from images.postgres(tmp_path_factory.mktemp("postgres"))


@pytest.fixture(scope="session")
def python_image(tmp_path_factory):
    for tag in images.python(tmp_path_factory.mktemp("python")):
        yield tag
        images.remove_untagged_copies("booking-app")
        docker("rmi", "-f", "booking-app", *images.built_from(tag))  # which compose has built
