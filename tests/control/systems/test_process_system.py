"""What every system has from its base class, on fake nodes."""

import subprocess
import threading
import time
from pathlib import Path

import pytest
from tests.control.nemesis.nemesis_fakes import FakeEnvironment

from labrys.control.environments.base import Output
from labrys.control.errors import ClusterError
from labrys.control.systems.process_system import ProcessSystem


class Db(ProcessSystem):
    def command(self, node: str) -> list[str]:
        return ["db"]


def test_starts_of_a_node_wait_for_each_other() -> None:
    class SlowEnvironment(FakeEnvironment):
        running = most = 0

        def run(self, node: str, script: str, *, timeout_s: float = 10.0) -> Output:
            self.running += 1
            self.most = max(self.most, self.running)
            time.sleep(0.05)
            self.running -= 1
            return Output(0, "started", "")

    env = SlowEnvironment()
    system = Db(env)
    starts = [threading.Thread(target=system.start, args=("n1",)) for _ in range(3)]
    for start in starts:
        start.start()
    for start in starts:
        start.join()
    assert env.most == 1


class Answering(Db):
    """Answers as often as it is told, whatever became of its process."""

    answers = 1_000

    def health(self, node: str) -> str | None:
        self.answers -= 1
        return None if self.answers >= 0 else "no answer"


def answering(state: str) -> tuple[FakeEnvironment, Answering]:
    env = FakeEnvironment(("n1", "n2"))
    system = Answering(env)
    system.start_all()
    env.answers = {"n1": Output(0, "running", ""), "n2": Output(0, state, "")}
    return env, system


def never() -> bool:
    return False


def test_database_that_went_into_the_background_is_refused() -> None:
    _, system = answering("dead")
    with pytest.raises(ClusterError, match=r"^n2: .* has to stay in the foreground") as refused:
        system.await_healthy(1, give_up=never)
    assert refused.value.exit_code == 4


def test_database_that_crashed_after_its_first_answer_is_not_called_a_daemon() -> None:
    _, system = answering("dead")
    system.answers = 2
    assert system.await_healthy(1, give_up=never)


def test_processes_of_healthy_nodes_are_looked_at_once() -> None:
    env, system = answering("running")
    before = len(env.scripts["n2"])
    for _ in range(3):
        assert system.await_healthy(1, give_up=never)
    assert len(env.scripts["n2"]) == before + 1


def test_database_that_labrys_did_not_start_needs_no_process() -> None:
    env = FakeEnvironment(("n1",))
    env.answers = {"n1": Output(0, "dead", "")}
    assert Answering(env).await_healthy(1, give_up=never)


@pytest.mark.integration
@pytest.mark.parametrize(("folder", "is_made"), [("home/a/data", True), ("home/../data", False)])
def test_a_data_dir_below_the_home_exists_after_the_installation(
    folder: str, is_made: bool, tmp_path: Path
) -> None:
    class Shell(FakeEnvironment):
        def home(self, node: str) -> str:
            return f"{tmp_path}/{node}/home"

        def run(self, node: str, script: str, *, timeout_s: float = 10.0) -> Output:
            return Output(subprocess.run(["sh", "-c", script], check=False).returncode, "", "")

    class WithData(Db):
        def data_dir(self, node: str) -> str:
            return f"{tmp_path}/{node}/{folder}"

    system = WithData(Shell())
    for _ in range(2):
        system.install_all()
    assert {Path(system.data_dir(node)).is_dir() for node in system.nodes} == {is_made}
