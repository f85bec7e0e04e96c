"""Programs that speak lines of JSON, by every way to start: Maelstrom's nodes, and the client of
docs/own-system.md. `make integration` has runs of both beside their code."""

import subprocess
from itertools import product

import pytest
from tests.control.maelstrom.test_runs import NODE
from tests.control.systems.test_command_client_runs import project as project
from tests.matrix import starts, table

pytestmark = pytest.mark.nightly

STARTS = [start for start in table.STARTS if start != "fixture"]
USUAL = {"seed": 1, "nodes": 3, "time_limit": 4, "rate": 100}
NODES = {"node of lines": ("leader", "valid"), "node of lines, stale": ("stale", "invalid")}
CLIENTS = {
    "client program": ("mydb_rust.py", "valid"),
    "client program, flawed store": ("more.py:Flawed", "invalid"),
}


def cases(rows, places):
    cells = product(rows, places, STARTS)
    params = [pytest.param(*cell, marks=table.marks_of(cell[1])) for cell in cells]
    return pytest.mark.parametrize(("row", "place", "start"), params)


@pytest.fixture
def assert_cell(row, place, start, tmp_path, request):
    def assert_it(fields, verdict, *, stores_data):
        fields = USUAL | fields | request.getfixturevalue(f"in_{place}")
        ended = getattr(starts, start)(tmp_path, fields)
        request.node.user_properties.append(("matrix", (row, place, start, ended.outcome)))
        assert ended.outcome.partition(":")[0] == verdict, ended.said
        if stores_data:
            starts.assert_data_is_kept(tmp_path, ended, "n1")

    return assert_it


@cases(NODES, [table.LOCAL, "sim"])
def test_a_node(row, assert_cell):
    how, verdict = NODES[row]
    system = {"system": "maelstrom", "system_options": {"bin": str(NODE), "args": how}}
    assert_cell(system | {"fault_plan": [table.PARTITION]}, verdict, stores_data=False)


@pytest.fixture(scope="module")
def built(project):
    """Before the place `ssh` changes the home, in which rustc finds its toolchain."""
    subprocess.run(["rustc", "--edition=2024", "mydb_client.rs"], cwd=project, check=True)
    return project


@cases(CLIENTS, ["netns", "docker", "ssh", "sim"])
def test_a_client(row, built, assert_cell):
    file, verdict = CLIENTS[row]
    system = {"system": f"{built}/{file}", "system_options": {"strict": True}}
    assert_cell(system | {"fault_plan": [table.PARTITION]}, verdict, stores_data=True)
