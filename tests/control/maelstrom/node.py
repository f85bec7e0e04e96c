#!/usr/bin/env python3
"""A node for the tests: node.py [HOW]. It serves echo, and lin-kv in the way that HOW names.

proxy     asks the service lin-kv in the client's name, which then answers the client
stale     the same with seq-kv in its own name, which is wrong
leader    the first node has the data, and the others pass requests on
"""

import json
import sys

HOW = sys.argv[1] if sys.argv[1:] else "proxy"
values, waiting = {}, {}


def send(src, dest, body):
    print(json.dumps({"src": src, "dest": dest, "body": body}), flush=True)


def served(body):
    kind, key = body["type"], body["key"]
    if kind != "write" and key not in values:
        return {"type": "error", "code": 20}
    if kind == "read":
        return {"type": "read_ok", "value": values[key]}
    if kind == "cas" and values[key] != body["from"]:
        return {"type": "error", "code": 22}
    values[key] = body["to" if kind == "cas" else "value"]
    return {"type": f"{kind}_ok"}


for message in map(json.loads, sys.stdin):
    src, me, body = message["src"], message["dest"], message["body"]
    reply = {"in_reply_to": body.get("msg_id")}
    if body["type"] == "init":
        first = body["node_ids"][0]
        print(f"I am {body['node_id']} of {body['node_ids']}", file=sys.stderr)
        send(me, src, {"type": "init_ok", **reply})
    elif body["type"] == "echo":
        send(me, src, {"type": "echo_ok", "echo": body["echo"], **reply})
    elif HOW == "proxy":
        send(src, "lin-kv", body)
    elif HOW == "leader":
        send(me, src, served(body) | reply) if me == first else send(src, first, body)
    elif src == "seq-kv":
        client, reply = waiting.pop(body["in_reply_to"])
        send(me, client, body | reply)
    else:
        waiting[message["id"]] = src, reply
        send(me, "seq-kv", body | {"msg_id": message["id"]})
