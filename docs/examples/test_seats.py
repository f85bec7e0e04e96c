"""Tests of the seats. Run them with `pytest docs/examples/test_seats.py`."""

import msgspec
import pytest
from seats import FREE, CarefulSeats, Seats

from labrys.checkers import OpType


class SeatsClient:
    """Translates the operations of a register into calls of the service."""

    def __init__(self, store, service=CarefulSeats):
        self._store = store
        self._seats = service(store)

    def open(self):
        self._store.open()

    def close(self):
        self._store.close()

    def invoke(self, op):
        done, value = True, op.value
        match op.f:
            case "write":
                self._seats.offer(op.key)
            case "cas":
                done = self._seats.sell(op.key, op.value[1])
            case "read":
                value = self._seats.holder(op.key)
        return msgspec.structs.replace(op, type=OpType.OK if done else OpType.FAIL, value=value)


def sell_while_the_leader_is_paused(cluster, make_client):
    leader = cluster.leader()
    ann, bob = (cluster.client(leader, make_client, reads={"read"}) for _ in range(2))
    ann.call("write", FREE, key="12A")

    def resume_later():
        cluster.sleep(0.8)
        cluster.resume(leader)

    cluster.pause(leader)
    cluster.at_once(lambda: ann.invoke("cas", [FREE, "ann"], key="12A"), resume_later)
    assert bob.call("read", key="12A") in (FREE, "ann")


# The pause of 0.8 s is longer than the clients' time limit and shorter than the election timeout.
@pytest.mark.labrys(op_timeout=0.5, system_options={"election-timeout-ms": 1500})
class TestSeats:
    def test_a_careful_service(self, cluster):
        sell_while_the_leader_is_paused(cluster, SeatsClient)

    @pytest.mark.xfail(reason="it ignores that an attempt may have succeeded", strict=True)
    def test_a_careless_service(self, cluster):
        sell_while_the_leader_is_paused(cluster, lambda store: SeatsClient(store, Seats))


@pytest.mark.labrys(faults="partition,kill", time_limit=10, rate=50, fault_interval=2)
def test_the_store_itself():
    """The run is the test: it fails unless the verdict is valid."""
