"""Answers get lost on their way to clients, but not those to other nodes."""

import json
from pathlib import Path

import pytest
from tests.control.environments.inside import run_inside

CODE = f"""
sys.path.insert(0, {str(Path(__file__).parents[4])!r})
import json, threading
from labrys.control.nemesis.aimed import AimedOptions
from labrys.control.nemesis.faults.answers import Answers
from labrys.control.nemesis.package import Planned
from tests.control.nemesis.probes import Sleepers, within

env = environment(3)
env.provision()
system = Sleepers(env, leader="n3")
place = (env.address("n1"), 9003)
system.endpoint = lambda node: place
server = within("n1", lambda: socket.create_server(place))
received = []

def serve():
    while True:
        link, _ = server.accept()
        received.append(link.recv(9).decode())
        link.sendall(b"done")

threading.Thread(target=serve, daemon=True).start()

def ask(text, node=None):
    connect = lambda: socket.create_connection(place, timeout=0.5)
    with (connect() if node is None else within(node, connect)) as link:
        link.sendall(text)
        try:
            return link.recv(9).decode()
        except TimeoutError:
            return None

fault = Answers(env, system, AimedOptions())
fault.set_up()
applied = fault.apply(Planned(("n1",), {{}}))
answers = [ask(b"client"), ask(b"peer", "n2")]
undone = fault.undo()
answers.append(ask(b"later"))
fault.tear_down()
say(json.dumps([answers, received, undone.took_effect, applied.errors | undone.errors]))
"""


@pytest.mark.integration(needs="netns")
def test_requests_arrive_but_clients_get_no_answer(tmp_path: Path) -> None:
    assert json.loads(run_inside(tmp_path, CODE)) == [
        [None, "done", "done"],
        ["client", "peer", "later"],
        True,
        {},
    ]
