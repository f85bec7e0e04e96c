"""What the client of RabbitMQ makes of the broker's answers."""

from types import SimpleNamespace
from typing import Any

import amqp
import pytest

from labrys.control.errors import UsageError
from labrys.control.systems.builtin.rabbitmq import RabbitMq
from labrys.control.systems.builtin.rabbitmq_client import RabbitMqClient
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError


class Connection:
    """One channel, whose methods answer from a list, an exception by raising it."""

    def __init__(self, **answers: Any) -> None:
        self._answers = answers
        self._transport = SimpleNamespace(close=lambda: None)

    def channel(self, number: int) -> "Connection":
        return self

    def __getattr__(self, name: str) -> Any:
        def request(*args: Any, **options: Any) -> Any:
            answer = self._answers.get(name)
            if isinstance(answer, Exception):
                raise answer
            return answer

        return request


def client(**answers: Any) -> RabbitMqClient:
    made = RabbitMqClient(("127.0.0.1", 1), 1.0, "quorum")
    made._connection = Connection(**answers)
    return made


@pytest.mark.parametrize(
    "error", [amqp.exceptions.MessageNacked(), amqp.RecoverableConnectionError(), TimeoutError()]
)
def test_message_without_confirmation_may_be_stored(error: Exception) -> None:
    with pytest.raises(IndefiniteError, match="not-confirmed"):
        client(basic_publish_confirm=error).enqueue("q", 1)


def test_message_that_was_not_received_stays_in_the_queue() -> None:
    with pytest.raises(DefiniteError, match="not-taken"):
        client(basic_get=TimeoutError()).dequeue("q")


def test_message_is_taken_even_if_its_acknowledgement_is_lost() -> None:
    message = SimpleNamespace(body="7", delivery_tag=1)
    assert client(basic_get=message, basic_ack=ConnectionResetError()).dequeue("q") == 7
    assert client(basic_get=None).dequeue("q") is None


def test_without_a_queue_nothing_is_sent() -> None:
    with pytest.raises(UnavailableError, match="no-queue"):
        client(queue_declare=amqp.NotFound()).enqueue("q", 1)


@pytest.mark.parametrize(
    "option", [{"queues": "classic"}, {"partition-handling": "x"}, {"net-ticktime": 0}]
)
def test_wrong_options_are_refused(option: dict[str, Any]) -> None:
    with pytest.raises(UsageError, match="--system-option"):
        RabbitMq.parse_options(option)
