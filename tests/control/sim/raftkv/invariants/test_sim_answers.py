"""What clients are told is compared with the committed log."""

import pytest

from labrys.control.sim.raftkv.invariants.answers import Answers
from labrys.control.sim.raftkv.invariants.violation import Violation
from labrys.node.answers import Answer, fault
from labrys.node.outcome import Outcome
from labrys.node.service import answer_to
from labrys.node.state_machine.commands import Batch, Cas, Get, Once, Put, Txn, encode_request

PUT = Put("k", 1)
DONE = Outcome("ok", 7)
REFUSED = fault(503, "overwritten", True, "another leader's entry was committed in its place")
UNKNOWN = fault(504, "timeout", False, "no result within 200 ms")


def asked(*requests: object) -> Answers:
    answers = Answers(lambda session, seq: DONE if (session, seq) == (3, 1) else None)
    for request in requests:
        answers.ask(request)
    return answers


def test_a_client_gets_the_result_that_its_command_had_once() -> None:
    answers = asked(PUT, PUT)
    answers.execute(encode_request(PUT), DONE)
    with pytest.raises(Violation, match="a different result"):
        answers.answer("n1", PUT, answer_to(PUT, [Outcome("ok", 8)]))
    answers.answer("n1", PUT, answer_to(PUT, [DONE]))
    with pytest.raises(Violation, match="a different result"):
        answers.answer("n1", PUT, answer_to(PUT, [DONE]))


def test_a_refusal_that_says_something_about_the_data_is_a_result_too() -> None:
    swap = Cas("k", 1, 2)
    answers = asked(swap)
    told = answer_to(swap, [Outcome("mismatch", 7, 5)])
    with pytest.raises(Violation, match="a different result"):
        answers.answer("n1", swap, told)
    answers.execute(encode_request(swap), Outcome("mismatch", 7, 5))
    answers.answer("n1", swap, told)


@pytest.mark.parametrize("request_", [PUT, Batch((PUT,)), Txn((("w", "k", 1),))])
def test_nothing_is_executed_once_more_than_it_was_asked_for(request_: object) -> None:
    answers = asked(request_)
    (command,) = map(encode_request, getattr(request_, "commands", [request_]))
    answers.execute(command, DONE)
    with pytest.raises(Violation, match="more often than clients sent"):
        answers.execute(command, DONE)


@pytest.mark.parametrize(("answer", "is_definite"), [(REFUSED, True), (UNKNOWN, False)])
def test_only_what_has_no_effect_is_called_so(answer: Answer, is_definite: bool) -> None:
    answers = asked(PUT)
    answers.answer("n1", PUT, answer)
    if not is_definite:
        answers.execute(encode_request(PUT), DONE)
        return
    with pytest.raises(Violation, match="reported as failed"):
        answers.execute(encode_request(PUT), DONE)


def test_a_session_may_send_its_command_again_and_gets_the_same_result() -> None:
    answers = asked()
    for _ in range(2):
        answers.answer("n1", Once(3, 1, PUT), answer_to(PUT, [DONE]))
    with pytest.raises(Violation, match="a different result"):
        answers.answer("n1", Once(3, 2, PUT), answer_to(PUT, [DONE]))


def test_reads_and_commands_of_the_nodes_are_not_looked_at() -> None:
    answers = asked(Get("k"))
    answers.answer("n1", Get("k"), answer_to(PUT, [DONE]))
    answers.execute(b"", DONE)
    answers.execute(b'["limit",3,4]', DONE)


def test_a_result_that_was_forgotten_is_not_called_no_effect() -> None:
    answers = asked()
    request = Once(3, 1, PUT)
    answers.answer("n1", request, fault(409, "seq-forgotten", False, "nobody knows"))
    with pytest.raises(Violation, match="seq-forgotten"):
        answers.answer("n1", request, fault(409, "seq-forgotten", True, "nobody knows"))


def test_only_a_refusal_that_is_too_long_to_forward_may_be_called_definite() -> None:
    swap, told = Cas("k", 1, 2), fault(500, "too-large", True, "ask the leader")
    answers = asked(swap, swap)
    answers.execute(encode_request(swap), Outcome("mismatch", 7, 5))
    answers.execute(encode_request(swap), DONE)
    answers.answer("n1", swap, told)
    with pytest.raises(Violation, match="more often"):
        answers.answer("n1", swap, told)
