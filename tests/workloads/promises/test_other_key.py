"""An argument can name another object."""

import pytest
from tests.workloads.promises.in_memory import Run

from labrys.checkers.promises.promise import PromiseError
from labrys.system import Workload, creates, invariant, operation, other_key, query, result_of
from labrys.workloads.generator.operation_plan import operations_of


class Accounts:
    def __init__(self, first_id=1):
        self.names, self.first_id, self.transfers = [], first_id, []

    @operation(to=other_key())
    def transfer(self, key, to):
        assert to != key
        assert to in self.names
        self.transfers.append((key, to))

    @invariant
    def exists(self, key):
        assert key in self.names


class Named(Accounts):
    @creates
    def create(self, key):
        self.names.append(key)


class Numbered(Accounts):
    @creates
    def create(self):
        self.names.append(self.first_id + len(self.names))
        return self.names[-1]


@pytest.mark.parametrize("client", [Named, Numbered])
def test_it_is_another_object_that_exists(client):
    service = client()
    run = Run(Workload.of(client), service).main(200).final()
    assert {result.verdict for result in run.results().values()} == {"valid"}
    assert {*service.transfers} & {(to, key) for key, to in service.transfers}


def test_a_replay_puts_in_the_ids_of_its_own_run():
    workload = Workload.of(Numbered)
    history = Run(workload, Numbered()).main(60).history
    planned = workload.as_list(operations_of(history.ops, 10), history.operations)
    service = Numbered(first_id=1000)
    Run(workload, service).play(workload.playing(planned, 10))
    assert service.transfers
    assert min(to for _, to in service.transfers) >= 1000


def test_a_transfer_that_always_goes_to_itself_gets_a_hint():
    class Mistaken(Numbered):
        @operation(to=result_of("create"))
        def transfer(self, key, to):
            assert to in self.names

    result = Run(Workload.of(Mistaken), Mistaken()).main(60).final().results()["promises"]
    assert result.verdict == "valid"
    assert "to=other_key()" in result.hint


def test_it_is_refused_in_reads_and_with_a_model():
    with pytest.raises(PromiseError, match="only an @operation"):
        query(to=other_key())(lambda self, key, to: None)
    with pytest.raises(PromiseError, match="a model describes only one object"):
        Workload.of(Named, model=type("Account", (), {"transfer": lambda self: None}))
