"""Challenge 3: messages go to the neighbours in batches, again and again until they are confirmed.

With more than five nodes the first one is the only neighbour of all others. The flaws:

invents    now and then a read has a -1 that nobody sent
one-hop    what comes from a neighbour is not passed on
once       a batch is not sent again
grid       it keeps the topology that it is told, so messages take many hops
eager      each message is sent by itself
lazy       a batch leaves only every two seconds
"""

import time

from lines import FLAW, Node

node = Node()
messages = {}
unsent = {}
"""By neighbour: when each message that it has not confirmed is due."""
RETRY_S = 1


@node.on
def topology(src, body):
    neighbours = body["topology"][node.name]
    if len(node.nodes) > 5 and FLAW != "grid":
        neighbours = node.others if node.name == node.nodes[0] else node.nodes[:1]
    unsent.update({neighbour: {} for neighbour in neighbours})
    return {}


@node.on
def broadcast(src, body):
    learn(src, [body["message"]])
    return {}


@node.on
def read(src, body):
    invented = [-1] if FLAW == "invents" and len(messages) % 7 == 6 else []
    return {"messages": [*messages, *invented]}


@node.on
def batch(src, body):
    if FLAW == "one-hop":
        messages.update(dict.fromkeys(body["messages"]))
    learn(src, body["messages"])
    node.send(src, {"type": "confirmed", "messages": body["messages"]})


@node.on
def confirmed(src, body):
    for message in body["messages"]:
        unsent[src].pop(message, None)


def learn(src, found):
    new = dict.fromkeys((message for message in found if message not in messages), 0)
    messages.update(new)
    for neighbour, due in unsent.items():
        if neighbour != src:
            due.update(new)


def send_batches():
    now = time.monotonic()
    for neighbour, due in unsent.items():
        ready = [message for message, at in due.items() if at <= now]
        due.update(dict.fromkeys(ready, float("inf") if FLAW == "once" else now + RETRY_S))
        for part in [[one] for one in ready] if FLAW == "eager" else filter(None, [ready]):
            node.send(neighbour, {"type": "batch", "messages": part})


node.run(2 if FLAW == "lazy" else 0.05, send_batches)
