"""When the nodes are asked for their status, and which answers are stored."""

from collections import Counter
from itertools import count
from types import SimpleNamespace

from labrys.checkers.status import Status
from labrys.control.run.diagnostics.status_watch import StatusWatch
from labrys.control.store.files.statuses import read_statuses


class Nodes:
    nodes = ("n1", "n2")

    def __init__(self):
        self._labrys_starts, self.term, self.meanwhile = Counter(), 1, []

    def poll_raft_status(self, node):
        raise NotImplementedError

    def _labrys_statuses(self, nodes):
        found = [Status(1, 0, node, role="follower", term=self.term) for node in nodes]
        while self.meanwhile:
            self.meanwhile.pop()()
        return found


def watch(nodes, folder):
    stage = SimpleNamespace(system=nodes, clock_ns=count().__next__)
    return StatusWatch(stage, folder, is_needed=True)


def terms(folder, node):
    return [status.term for status in read_statuses(folder) if status.node == node]


def test_a_run_that_is_too_short_for_two_polls_still_confirms_its_terms(tmp_path):
    watch(Nodes(), tmp_path).ask_at_rest([], lambda waited_s: True, lambda: False)
    assert terms(tmp_path, "n1") == [1, 1, 1]


def test_a_slow_poll_does_not_follow_the_answers_that_have_overtaken_it(tmp_path):
    statuses = watch(nodes := Nodes(), tmp_path)
    statuses.poll(lambda: False)

    def elect():
        nodes.term = 2
        statuses.ask_now(["n1"])

    nodes.meanwhile.append(elect)
    statuses.poll(lambda: False)
    assert (terms(tmp_path, "n1"), terms(tmp_path, "n2")) == ([1, 2, 2], [1, 1])
