"""A client of one NATS server: requests to JetStream, each sent once.

A server answers a read from its own copy for as long as it regards itself as the leader, and asks
no quorum. So the messages that it returns are right, but "there are no more" may be out of date.
A linearizable read therefore publishes a marker, and reads on until it arrives there. Messages of
the key `k` have the subject `l.k`, and its markers `m.k`.
"""

import itertools
import json
from base64 import b64decode
from collections.abc import Iterator
from itertools import islice
from typing import Any, Final, NamedTuple

from labrys.control.systems.clients.wire import Wire
from labrys.workloads.client import DefiniteError, IndefiniteError

_NAME: Final = "labrys"
STREAM: Final = {
    "name": _NAME,
    "subjects": ["l.>", "m.>"],
    "storage": "file",
    "retention": "limits",
}
_NO_MESSAGE: Final = 10037
_READ_MAX: Final = 50
"""Messages in the answer to a read: the server is asked for one after the other."""
_POLL_MAX: Final = 10
_STATUS_CHARS: Final = 40
_SHORT_ACK_PARTS: Final = 9
_CONSUMER: Final = {"ack_policy": "explicit", "ack_wait": 1_000_000_000, "deliver_policy": "all"}
"""What nobody acknowledges within a second, in ns, is delivered again."""
_CODES: Final = {"timeout": "broken", "closed": "closed", "broken": "broken"}
"""What histories of NATS call the failures of a connection."""
_HELLO: Final = {"verbose": False, "headers": True, "no_responders": True}

_clients = itertools.count()
"""Tells the inboxes of the clients apart."""


class _Delivery(NamedTuple):
    """What the server sent."""

    subject: str
    reply: str
    """Where to acknowledge it, or empty."""
    is_status: bool
    data: bytes


class NatsClient:
    """Lists and logs in a stream. An answer that does not come leaves the outcome open."""

    def __init__(
        self, endpoint: tuple[str, int], timeout_s: float, *, is_marked: bool = False
    ) -> None:
        """Connect only when opened. Reads are linearizable only if `is_marked`."""
        self._is_marked = is_marked
        self._endpoint = endpoint
        self._timeout_s = timeout_s
        self._inbox = f"_LABRYS_{next(_clients)}"
        self._requests = itertools.count()
        self._consumers: set[str] = set()
        """Those that exist."""
        self._received: dict[tuple[str, int], str] = {}
        """By consumer and offset: where to acknowledge a message."""
        self._wire: Wire | None = None

    def open(self) -> None:
        """Connect. Raises UnavailableError."""
        wire = self._wire = Wire(self._endpoint, self._timeout_s, codes=_CODES)
        with wire.handshake():
            wire.read_line()  # what the server says of itself
            wire.send(f"CONNECT {json.dumps(_HELLO)}\r\nSUB {self._inbox}.* 1\r\n".encode())

    def close(self) -> None:
        """Disconnect."""
        if self._wire is not None:
            self._wire.close()

    def create_stream(self, settings: dict[str, Any]) -> dict[str, Any]:
        """Return the answer to the creation of the stream."""
        return self._ask(f"$JS.API.STREAM.CREATE.{_NAME}", settings)

    def administer(self, request: str, body: Any = None) -> dict[str, Any]:
        """Return the answer to a request about the stream, such as `INFO`."""
        return self._ask(f"$JS.API.STREAM.{request}.{_NAME}", body or {})

    def append(self, key: str, value: Any) -> None:
        """Publish a message."""
        self.send(key, value)

    def get(self, key: str) -> list[Any] | None:
        """Return all messages of a subject."""
        return [value for _, value in self._messages(key, 0)] or None

    def send(self, key: str, value: Any) -> int:
        """Publish a message, and return its sequence number."""
        return self._store(f"l.{key}", value)

    def _store(self, subject: str, value: Any) -> int:
        answer = self._ask(subject, value)
        if "error" in answer:
            raise IndefiniteError("refused", answer["error"].get("description", ""))
        return int(answer["seq"])

    def read(self, key: str, offset: int) -> list[list[Any]]:
        """Return the next messages of a subject from a sequence number on."""
        return list(islice(self._messages(key, offset), _READ_MAX))

    def _messages(self, key: str, number: int) -> Iterator[list[Any]]:
        while message := self._stored(f"l.{key}", number):
            yield _entry(message)
            number = message["seq"] + 1
        if not self._is_marked:
            return
        # Only this last part meets the markers of earlier reads, each at the cost of a request.
        marker = self._store(f"m.{key}", None)
        while number <= marker:
            message = self._stored(f"*.{key}", number)
            if message is None:
                raise DefiniteError("behind", "the server that answered lacks the read's marker")
            if message["subject"] == f"l.{key}":
                yield _entry(message)
            number = message["seq"] + 1

    def _stored(self, subjects: str, number: int) -> dict[str, Any] | None:
        """Return the first message of these subjects from a sequence number on, or None."""
        wanted = {"seq": max(number, 1), "next_by_subj": subjects}
        answer = self._ask(f"$JS.API.STREAM.MSG.GET.{_NAME}", wanted)
        if "error" in answer:
            if answer["error"].get("err_code") == _NO_MESSAGE:
                return None
            raise DefiniteError("refused", answer["error"].get("description", ""))
        message: dict[str, Any] = answer["message"]
        return message

    def poll(self, key: str, group: str) -> list[list[Any]]:
        """Return the next messages that a durable consumer of a subject has not delivered yet."""
        consumer = _consumer(key, group)
        if consumer not in self._consumers:
            config = {**_CONSUMER, "durable_name": consumer, "filter_subject": f"l.{key}"}
            wanted = {"stream_name": _NAME, "config": config}
            self._info(f"DURABLE.CREATE.{_NAME}.{consumer}", json.dumps(wanted).encode())
            self._consumers.add(consumer)
        messages = []
        for delivery in self._next(consumer):
            offset = _sequence_number(delivery.reply)
            self._received[consumer, offset] = delivery.reply
            messages.append([offset, json.loads(delivery.data)])
        if not messages:
            info = self._info(f"INFO.{_NAME}.{consumer}")
            if info["num_pending"] or info["num_ack_pending"]:
                raise DefiniteError("held", "other members have not acknowledged all messages")
        return messages

    def commit(self, key: str, group: str, offsets: list[int]) -> None:
        """Acknowledge messages that `poll` returned, and wait until the server confirms each."""
        places = [self._received.pop((_consumer(key, group), offset), None) for offset in offsets]
        if None in places:
            raise DefiniteError("not-received", "another connection received these messages")
        for place in places:
            self._request(str(place), b"+ACK")

    def _info(self, request: str, data: bytes = b"") -> dict[str, Any]:
        """Return what the server says about a consumer."""
        answer: dict[str, Any] = json.loads(self._request(f"$JS.API.CONSUMER.{request}", data))
        if "error" in answer:
            raise DefiniteError("no-consumer", answer["error"].get("description", ""))
        return answer

    def _next(self, consumer: str) -> Iterator[_Delivery]:
        """Yield the messages that a consumer has at the moment."""
        wanted = json.dumps({"batch": _POLL_MAX, "no_wait": True}).encode()
        inbox = self._publish(f"$JS.API.CONSUMER.MSG.NEXT.{_NAME}.{consumer}", wanted)
        count = 0
        while count < _POLL_MAX:
            delivery = self._receive()
            if delivery.subject == inbox:
                if b" 503" in delivery.data[:_STATUS_CHARS]:
                    self._consumers.discard(consumer)
                    raise DefiniteError("no-consumer", "its leader does not answer")
                return
            if delivery.reply.startswith("$JS.ACK."):
                yield delivery
                count += 1

    def _ask(self, subject: str, body: Any) -> dict[str, Any]:
        """Send one request and return its answer. Raises IndefiniteError without one."""
        answer: dict[str, Any] = json.loads(self._request(subject, json.dumps(body).encode()))
        return answer

    def _request(self, subject: str, data: bytes) -> bytes:
        inbox = self._publish(subject, data)
        while (delivery := self._receive()).subject != inbox:
            pass  # the answer to a request that was given up
        if delivery.is_status:
            said = delivery.data[:_STATUS_CHARS].decode(errors="replace").strip()
            raise IndefiniteError("no-responders", said)
        return delivery.data

    def _publish(self, subject: str, data: bytes) -> str:
        """Send a request, and return where its answer will arrive."""
        assert self._wire is not None, "the client is not open"
        inbox = f"{self._inbox}.{next(self._requests)}"
        self._wire.send(f"PUB {subject} {inbox} {len(data)}\r\n".encode() + data + b"\r\n")
        return inbox

    def _receive(self) -> _Delivery:
        """Return the next message that arrives."""
        assert self._wire is not None, "the client is not open"
        while True:
            match words := self._wire.read_line().decode(errors="replace").split():
                case ["PING"]:
                    self._wire.send(b"PONG\r\n", is_request=False)
                case ["-ERR", *said]:
                    raise IndefiniteError("error", " ".join(said))
                case ["MSG" | "HMSG" as kind, subject, *_, size] if size.isdecimal():
                    data = self._wire.read_exactly(int(size) + 2)[:-2]
                    is_status = kind == "HMSG"
                    has_reply = len(words) == (6 if is_status else 5)
                    return _Delivery(subject, words[3] if has_reply else "", is_status, data)
                case ["MSG" | "HMSG", *_]:
                    raise self._wire.malformed(f"a message without a size: {' '.join(words):.100}")


def _consumer(key: str, group: str) -> str:
    """Return the name of a durable consumer. Unlike a key, it cannot contain a slash or a dot."""
    return f"{key}-{group}".replace("/", "-").replace(".", "-")


def _sequence_number(reply: str) -> int:
    """Return that of a message, from the subject for its acknowledgement.

    It has `$JS.ACK`, stream, consumer, number of deliveries, sequence number, and three more. Its
    longer form has domain and account before the stream, and may have more at its end.
    """
    parts = reply.split(".")
    return int(parts[5 if len(parts) == _SHORT_ACK_PARTS else 7])


def _entry(message: dict[str, Any]) -> list[Any]:
    """Return the sequence number and the value of a stored message."""
    return [message["seq"], json.loads(b64decode(message["data"]))]
