"""The messages workload: the same as `queue`, in the queues of a message broker.

Whoever takes a message acknowledges it afterwards, and what is not acknowledged comes back. So a
message may come out twice, but none may be lost.
"""

from typing import Any, Final, Protocol, cast

import msgspec

from labrys.workloads.builtin.queue import QUEUE, QueueClient


class Broker(Protocol):
    """A store with queues. List `enqueue` and `dequeue` in the system's `offers`."""

    def enqueue(self, key: str, value: Any) -> None:
        """Put a value into a queue, and wait until the broker confirms it."""

    def dequeue(self, key: str) -> Any:
        """Remove and return a value, or return None if the queue is empty.

        Raise DefiniteError if there is no response, since the broker will deliver the value again.
        """


class MessagesClient(QueueClient):
    """Uses the queues of a broker, which the store offers as `Broker`."""

    def put_in(self, name: str, value: Any) -> None:
        """Publish a message."""
        cast(Broker, self.kv).enqueue(name, value)

    def take_out(self, name: str) -> Any:
        """Take a message and acknowledge it; None if there is none."""
        return cast(Broker, self.kv).dequeue(name)


MESSAGES: Final = msgspec.structs.replace(
    QUEUE,
    name="messages",
    description="messages are enqueued to and dequeued from many queues; none may be lost",
    client=MessagesClient,
    needs=frozenset({"enqueue", "dequeue"}),
    level=lambda options: "at-least-once",
)
