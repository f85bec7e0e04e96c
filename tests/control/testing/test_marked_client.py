"""A test with a cluster calls the marked methods of a client as it would call the client."""

from pathlib import Path

import pytest
from tests import needs

import labrys
from labrys.control.errors import UsageError
from labrys.control.testing.recorded import OpError

pytestmark = pytest.mark.integration

SERVICES = Path(__file__).parents[2] / "promises" / "services"


@pytest.fixture
def settings(tmp_path):
    needs.require("simulator")
    return {"env": "sim", "seed": 1, "runs_dir": tmp_path}


def test_methods_take_their_own_arguments_and_return_their_own_results(settings):
    with labrys.cluster(system=str(SERVICES / "cards_model.py"), **settings) as cluster:
        client = cluster.client()
        assert client.issue("a", 100) is None
        assert client.spend("a", amount=70) == 30
        with pytest.raises(OpError, match="no-funds"):
            client.spend(key="a", amount=70)
        assert client.call("spend", {"amount": 5}, key="a") == client.balance("a") == 25
        for wrong, words in (
            (lambda: client.spend("a"), r"spend\(key, amount\): missing"),
            (lambda: client.spend(1, 5), "has to be a string"),
            (lambda: client.call("spend", 5, key="a"), "use keyword arguments"),
            (lambda: client.get("a"), "no marked method 'read'; it has issue, spend, balance"),
            (lambda: cluster.client(of=lambda connection: connection), "only the methods of Cards"),
        ):
            with pytest.raises(UsageError, match=words):
                wrong()
    assert cluster.run.results_json()["verdict"] == "valid"


@pytest.mark.parametrize(("bug", "verdict"), [("none", "valid"), ("cancel", "invalid")])
def test_ids_of_the_service_name_objects_for_all_clients(settings, bug, verdict):
    system = {"system": str(SERVICES / "orders.py"), "system_options": {"bug": bug}}
    with labrys.cluster(**system, **settings) as cluster:
        order, other = cluster.client().create(), cluster.client()
        other.cancel(order)
        assert other.status(order) == "cancelled"
        assert other.invoke("status", key="unheard-of").error[0] == "not-found"
        cluster.restart("n1")
    results = cluster.run.results_json()
    assert results["verdict"] == verdict
    if verdict == "invalid":
        message = results["checkers"]["linearizable"]["findings"][0]["message"]
        assert message.startswith(f"k0 (id {order!r}): status() returned 'open'")
