"""The client of RabbitMQ: messages are published with confirmation, and taken one by one.

Nothing is ever repeated. Without a confirmation nobody knows whether a message was stored. Who took
a message acknowledges it afterwards; until then it belongs to the queue, and comes back if the
connection breaks.
"""

import json
from typing import Any, Final

import amqp

from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError

_CONNECT_TIMEOUT_S: Final = 1.0
_PERSISTENT: Final = 2
_ERRORS: Final = (amqp.AMQPError, amqp.exceptions.MessageNacked, OSError)


class RabbitMqClient:
    """The queues of one broker, as `labrys.workloads.builtin.messages.Broker`."""

    def __init__(self, endpoint: tuple[str, int], timeout_s: float, kind: str) -> None:
        """`kind` is the type of new queues."""
        self._endpoint = endpoint
        self._timeout_s = timeout_s
        self._kind = kind
        self._connection: Any = None
        self._declared: set[str] = set()

    def open(self) -> None:
        """Do nothing: the first operation connects."""

    def close(self) -> None:
        """Disconnect."""
        connection, self._connection = self._connection, None
        self._declared.clear()
        if connection is not None and connection._transport is not None:
            connection._transport.close()  # `connection.close` would wait for an answer

    def enqueue(self, key: str, value: Any) -> None:
        """Publish a message, and wait for the confirmation."""
        channel = self._channel(key)
        message = amqp.Message(json.dumps(value), delivery_mode=_PERSISTENT)
        try:
            channel.basic_publish_confirm(
                message, routing_key=key, mandatory=True, confirm_timeout=self._timeout_s
            )
        except _ERRORS as error:
            self.close()
            raise IndefiniteError("not-confirmed", _told(error)) from error

    def dequeue(self, key: str) -> Any:
        """Take a message and acknowledge it; None if there is none."""
        channel = self._channel(key)
        try:
            message = channel.basic_get(key)
        except _ERRORS as error:
            self.close()
            raise DefiniteError("not-taken", _told(error)) from error
        if message is None:
            return None
        try:
            channel.basic_ack(message.delivery_tag)
        except _ERRORS:
            self.close()  # The message comes back, so it will be taken twice.
        return json.loads(message.body)

    def _channel(self, queue: str) -> Any:
        """Connect, unless connected, and declare the queue. Any error here is definite."""
        try:
            if self._connection is None:
                host, port = self._endpoint
                self._connection = amqp.Connection(
                    f"{host}:{port}",
                    connect_timeout=min(_CONNECT_TIMEOUT_S, self._timeout_s),
                    read_timeout=self._timeout_s,
                    write_timeout=self._timeout_s,
                )
                self._connection.connect()
            channel = self._connection.channel(1)
            if queue not in self._declared:
                kind = {"x-queue-type": self._kind}
                channel.queue_declare(queue, durable=True, auto_delete=False, arguments=kind)
                self._declared.add(queue)
        except _ERRORS as error:
            self.close()
            raise UnavailableError("no-queue", _told(error)) from error
        return channel


def _told(error: Exception) -> str:
    return f"{type(error).__name__}: {error}"
