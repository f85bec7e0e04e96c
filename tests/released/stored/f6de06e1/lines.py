"""What the solutions share: JSON lines on the standard streams, in one thread.

A solution is started as `NAME.py [FLAW]`. A handler returns the fields of its answer, or None for
none. If it is a generator it yields `(dest, body)` to ask, and is sent the answer.
"""

import inspect
import itertools
import json
import os
import select
import sys
import time

FLAW = sys.argv[1] if sys.argv[1:] else None


class Node:
    """One node."""

    def __init__(self):
        self.name, self.nodes, self.others = None, [], []
        self._handlers, self._waiting = {"init": self._init}, {}
        self._numbers = itertools.count(1)

    def on(self, handler):
        """Serve the requests whose type is the name of the function."""
        self._handlers[handler.__name__] = handler
        return handler

    def send(self, dest, body):
        sys.stdout.write(json.dumps({"src": self.name, "dest": dest, "body": body}) + "\n")

    def run(self, every_s=None, tick=None):
        """Serve until the input ends, and call `tick` at intervals."""
        rest, due = b"", time.monotonic()
        while True:
            sys.stdout.flush()
            wait_s = None if tick is None else max(due - time.monotonic(), 0)
            if select.select([0], [], [], wait_s)[0]:
                if not (data := os.read(0, 1 << 16)):
                    return
                *lines, rest = (rest + data).split(b"\n")
                for line in lines:
                    self._take(json.loads(line))
            if tick is not None and time.monotonic() >= due:
                due = time.monotonic() + every_s
                tick()

    def _init(self, src, body):
        self.name, self.nodes = body["node_id"], body["node_ids"]
        self.others = [node for node in self.nodes if node != self.name]
        return {}

    def _take(self, message):
        body = message["body"]
        if "in_reply_to" in body:
            self._go_on(*self._waiting.pop(body["in_reply_to"]), body)
        elif inspect.isgenerator(result := self._handlers[body["type"]](message["src"], body)):
            self._go_on(message, result, None)
        else:
            self._answer(message, result)

    def _go_on(self, message, handler, answer):
        try:
            dest, body = handler.send(answer)
        except StopIteration as end:
            self._answer(message, end.value)
        else:
            number = next(self._numbers)
            self._waiting[number] = message, handler
            self.send(dest, {**body, "msg_id": number})

    def _answer(self, message, fields):
        if fields is not None:
            body = message["body"]
            kind = f"{body['type']}_ok"
            self.send(message["src"], {"type": kind, **fields, "in_reply_to": body["msg_id"]})
