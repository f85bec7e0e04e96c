"""Records a report as etcd's robustness tests do, from a real etcd that is killed, and checks it.

    python -m benchmarks.etcd_report FOLDER --seconds 20 --kills 5

One member on loopback, from Debian's package if there is no etcd on PATH. The clients read ranges,
also of the past, write in transactions and with leases, compact, and watch.
"""

import argparse
import json
import random
import signal
import socket
import subprocess
import threading
import time
from base64 import b64decode, b64encode
from collections.abc import Mapping
from pathlib import Path

import requests
from tests.checkers.etcd_layout import Json, write_report

from labrys.control.systems.builtin.etcd import Etcd
from labrys.control.systems.install import packages

PREFIX, END = "/registry/pods/", "/registry/pods0"
KEYS_MAX = 15
REFUSALS = (
    "mvcc: required revision has been compacted",
    "mvcc: required revision is a future revision",
)


class Member:
    """An etcd of its own, which can be killed."""

    def __init__(self, folder: Path) -> None:
        self._program = Etcd.installed() or str(
            packages.programs(packages.debian(Etcd.packages, "or install etcd"))["etcd"]
        )
        self._folder = folder
        with socket.socket() as one, socket.socket() as other:
            for each in (one, other):
                each.bind(("127.0.0.1", 0))
            self.url, peer = (f"http://127.0.0.1:{s.getsockname()[1]}" for s in (one, other))
        self._addresses = [
            *("--listen-client-urls", self.url, "--advertise-client-urls", self.url),
            *("--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer),
            *("--initial-cluster", f"m0={peer}"),
        ]

    def start(self) -> None:
        """Start it, and return when it answers."""
        data = self._folder / "server-m0"
        command = [self._program, "--name", "m0", "--data-dir", str(data), *self._addresses]
        with (self._folder / "etcd.log").open("ab") as log:
            self._process = subprocess.Popen(command, stdout=log, stderr=log)
        deadline = time.monotonic() + 30
        while time.monotonic() < deadline:
            try:
                requests.post(f"{self.url}/v3/maintenance/status", json={}, timeout=1)
            except requests.RequestException:
                time.sleep(0.05)
            else:
                return
        raise TimeoutError(f"etcd does not answer; see {self._folder}/etcd.log")

    def kill(self) -> None:
        """End it at once."""
        self._process.send_signal(signal.SIGKILL)
        self._process.wait()


class Run:
    """What all clients share."""

    def __init__(self, url: str) -> None:
        self.url = url
        self.operations: dict[int, list[Json]] = {}
        self.watches: dict[int, list[Json]] = {}
        self.is_over = threading.Event()
        self._began_ns = time.monotonic_ns()
        self._lock = threading.Lock()
        self._number = 0
        self.known: Mapping[str, int] = {}
        """The revisions of the keys, as a client saw them last."""
        self.revision = 1

    def now(self) -> int:
        """Return the time since the run began, in ns."""
        return time.monotonic_ns() - self._began_ns

    def number(self) -> int:
        """Return a number that was not used before."""
        with self._lock:
            self._number += 1
            return self._number


def chosen(rng: random.Random, run: Run, lease: int) -> Json:
    """Return what a client asks for next, as it is recorded. Its own lease is 0 if it has none."""
    listed = {"Start": PREFIX, "End": END, "Limit": rng.choice([0, 0, 5])}
    draw = rng.random()
    if draw < 0.01:
        revision = max(1, run.revision + rng.randint(-80, 20))
        return {"Type": "compact", "Compact": {"Revision": revision}}
    if draw < 0.03 and lease:
        return {"Type": "leaseRevoke", "LeaseRevoke": {"LeaseID": lease}}
    if draw < 0.05 and not lease:
        return {"Type": "leaseGrant", "LeaseGrant": {"LeaseID": 0}}
    if draw < 0.1:
        return {"Type": "range", "Range": {**listed, "Revision": max(1, run.revision - 20)}}
    if draw < 0.15:
        return {"Type": "range", "Range": {**listed, "KeysOnly": True, "Revision": 0}}
    if draw < 0.5:
        return {"Type": "range", "Range": {**listed, "Revision": 0}}
    known = list(run.known.items())
    key, revision = f"{PREFIX}default/{rng.randrange(16**5):05x}", 0
    if len(known) > KEYS_MAX // 3 and draw < 0.95:
        key, revision = rng.choice(known)
    step: Json = {"Type": "delete-operation", "Delete": {"Key": key}}
    if not revision or len(known) < KEYS_MAX:
        put = {"Key": key, "Value": {"Value": str(run.number())}, "LeaseID": lease}
        step = {"Type": "put-operation", "Put": put}
    otherwise = [{"Type": "range-operation", "Range": {"Start": key}}] if revision else []
    txn = {
        "Conditions": [{"Key": key, "ExpectedRevision": revision}],
        "OperationsOnSuccess": [step],
    }
    return {"Type": "txn", "Txn": {**txn, "OperationsOnFailure": otherwise}}


def sent(asked: Json) -> tuple[str, Json]:
    """Return path and body of a request to etcd's gateway."""
    match asked["Type"]:
        case "range":
            return "kv/range", _range(asked["Range"])
        case "txn":
            conditions, then, otherwise = asked["Txn"].values()
            compare = [
                {"key": _text(one["Key"]), "target": "MOD", "modRevision": one["ExpectedRevision"]}
                for one in conditions
            ]
            steps = {"success": [*map(_step, then)], "failure": [*map(_step, otherwise)]}
            return "kv/txn", {"compare": compare, **steps}
        case "leaseGrant":
            return "lease/grant", {"TTL": 7200}
        case "leaseRevoke":
            return "lease/revoke", {"ID": asked["LeaseRevoke"]["LeaseID"]}
    return "kv/compaction", {"revision": asked["Compact"]["Revision"]}


def _step(step: Json) -> Json:
    match step["Type"]:
        case "range-operation":
            return {"requestRange": _range(step["Range"])}
        case "delete-operation":
            return {"requestDeleteRange": {"key": _text(step["Delete"]["Key"])}}
    put = step["Put"]
    value, lease = _text(put["Value"]["Value"]), put["LeaseID"]
    return {"requestPut": {"key": _text(put["Key"]), "value": value, "lease": lease}}


def _range(asked: Json) -> Json:
    names = {
        "Start": "key",
        "End": "range_end",
        "Limit": "limit",
        "Revision": "revision",
        "KeysOnly": "keys_only",
    }
    return {
        names[name]: _text(value) if isinstance(value, str) else value
        for name, value in asked.items()
        if value
    }


def told(asked: Json, answer: Json) -> Json:
    """Return an answer of the gateway as it is recorded."""
    if "header" not in answer:
        message = answer.get("message", str(answer))
        refusal = message.removeprefix("etcdserver: ")
        is_refused = asked["Type"] == "compact" and refusal in REFUSALS
        return {"ClientError": refusal} if is_refused else {"Error": message}
    if asked["Type"] == "compact":
        return {"Revision": -1}
    recorded: Json = {"Revision": int(answer["header"]["revision"])}
    if asked["Type"] == "range":
        recorded["Range"] = _found(answer)
    if asked["Type"] == "txn":
        results = [*map(_result, answer.get("responses", []))]
        recorded["Txn"] = {"Failure": not answer.get("succeeded", False), "Results": results}
    return recorded


def _result(response: Json) -> Json:
    ((kind, result),) = response.items()
    if kind == "response_range":
        return _found(result)
    return {"Deleted": int(result.get("deleted", 0))}


def _found(answer: Json) -> Json:
    kvs = [{"Key": _plain(one["key"]), **_version(one)} for one in answer.get("kvs", [])]
    return {"KVs": kvs, "Count": int(answer.get("count", 0))}


def _version(stored: Json) -> Json:
    return {
        "Value": {"Value": _plain(stored.get("value", ""))},
        "ModRevision": int(stored["mod_revision"]),
        "Version": int(stored.get("version", 0)),
    }


def _text(text: str) -> str:
    return b64encode(text.encode()).decode()


def _plain(text: str) -> str:
    return b64decode(text).decode()


def read_new_store(run: Run, client: int) -> None:
    """Record that the store is empty, as etcd's tests do before anything else."""
    asked = {"Type": "range", "Range": {"Start": "key"}}
    path, body = sent(asked)
    call = run.now()
    answer = requests.post(f"{run.url}/v3/{path}", json=body, timeout=30).json()
    run.operations[client] = [
        {"Input": asked, "Call": call, "Output": told(asked, answer), "Return": run.now()}
    ]


def play(run: Run, client: int) -> None:
    """Ask for one thing after the other, and record it all."""
    rng = random.Random(client)
    recorded = run.operations.setdefault(client, [])
    lease = 0
    with requests.Session() as session:
        while not run.is_over.is_set():
            asked = chosen(rng, run, lease)
            path, body = sent(asked)
            call = run.now()
            try:
                answer = session.post(f"{run.url}/v3/{path}", json=body, timeout=2).json()
            except requests.RequestException as error:
                answer = {"message": type(error).__name__}
            output = told(asked, answer)
            recorded.append({"Input": asked, "Call": call, "Output": output})
            recorded[-1]["Return"] = run.now()
            run.revision = max(run.revision, output.get("Revision", 0))
            if "Error" in output:
                time.sleep(0.02)
            elif asked["Type"] == "leaseGrant":
                lease = asked["LeaseGrant"]["LeaseID"] = int(answer["ID"])
            elif asked["Type"] == "leaseRevoke":
                lease = 0
            elif asked["Type"] == "range" and not asked["Range"]["Revision"]:
                run.known = {one["Key"]: one["ModRevision"] for one in output["Range"]["KVs"]}


def watch(run: Run, client: int) -> None:
    """Follow all changes from the first on, again and again after each kill."""
    recorded = run.watches.setdefault(client, [])
    seen = 1
    while not run.is_over.is_set():
        asked = {"Key": "", "Revision": seen + 1, "WithPrefix": True, "WithPrevKV": True}
        recorded.append({"Request": asked, "Responses": []})
        everything = {"key": "AA==", "range_end": "AA==", "start_revision": seen + 1}
        body = {"create_request": {**everything, "prev_kv": True}}
        try:
            with requests.post(f"{run.url}/v3/watch", json=body, stream=True, timeout=1) as answer:
                for line in answer.iter_lines(chunk_size=None):
                    message = json.loads(line)["result"]
                    events = [*map(_event, message.get("events", []))]
                    if compacted := int(message.get("compact_revision", 0)):
                        seen = compacted - 1
                        error = f"etcdserver: {REFUSALS[0]}"
                        recorded[-1]["Responses"].append({"Time": run.now(), "Error": error})
                        break
                    if events:
                        seen = events[-1]["Revision"]
                        revision = int(message["header"]["revision"])
                        response = {"Events": events, "Revision": revision, "Time": run.now()}
                        recorded[-1]["Responses"].append(response)
        except requests.RequestException:
            time.sleep(0.02)


def _event(event: Json) -> Json:
    stored = event["kv"]
    is_put = event.get("type", "PUT") == "PUT"
    return {
        "Type": "put-operation" if is_put else "delete-operation",
        "Key": _plain(stored["key"]),
        "Value": _version(stored)["Value"],
        "Revision": int(stored["mod_revision"]),
        "IsCreate": is_put and stored["create_revision"] == stored["mod_revision"],
        "PrevValue": _version(event["prev_kv"]) if "prev_kv" in event else None,
    }


def main() -> None:
    """Record a report, and let labrys check it."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("folder", type=Path, help="a new one")
    parser.add_argument("--seconds", type=float, default=20)
    parser.add_argument("--clients", type=int, default=8)
    parser.add_argument("--kills", type=int, default=5)
    given = parser.parse_args()
    given.folder.mkdir(parents=True)
    member = Member(given.folder)
    run = Run(member.url)
    played = [threading.Thread(target=play, args=(run, n + 1)) for n in range(given.clients)]
    watched = threading.Thread(target=watch, args=(run, given.clients + 1))
    member.start()
    try:
        read_new_store(run, given.clients + 2)
        for thread in (watched, *played):
            thread.start()
        for _ in range(given.kills):
            time.sleep(given.seconds / (given.kills + 1))
            member.kill()
            member.start()
        time.sleep(given.seconds / (given.kills + 1))
    finally:
        run.is_over.set()
        for thread in filter(threading.Thread.is_alive, (watched, *played)):
            thread.join()
        member.kill()
    write_report(given.folder, run.operations, run.watches)
    subprocess.run(["labrys", "check", str(given.folder)], check=False)


if __name__ == "__main__":
    main()
