"""A graceful stop follows the stop signal and the grace period of a container."""

import subprocess
from secrets import token_hex

import pytest
from tests.control.sim.routine.notes_runs import notes_with, run_notes

from labrys.control.environments.docker.containers.container import Program, Programs
from labrys.control.environments.docker.containers.supervisor import ContainerSupervisor
from labrys.control.environments.docker.engine import connect
from labrys.control.environments.supervisor import Origin

SERVER = r"""
#include <netinet/in.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void end(int signal) { _exit(signal == SIGUSR2 ? 5 : 0); }

int main(void) {
    const char *answer = "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 4\r\n\r\ntrue";
    struct sockaddr_in address = {AF_INET, htons(8000)};
    int server = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
    signal(SIGUSR1, end);
    signal(SIGUSR2, end);
    signal(37, end);
    setsockopt(server, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    if (bind(server, (void *)&address, sizeof address) || listen(server, 64)) return 1;
    write(1, "ready\n", 6);
    for (char request[4096];;) {
        int client = accept(server, NULL, NULL);
        if (read(client, request, sizeof request) > 0) write(client, answer, strlen(answer));
        close(client);
    }
}
"""
CASES = pytest.mark.parametrize(
    ("options", "code"),
    [
        ([], 0),  # The image names SIGUSR1.
        (["--stop-signal", "USR2"], 5),
        (["--stop-signal", "TERM", "--stop-timeout", "1"], 137),  # Process 1 ignores it.
        (["--stop-signal", "SIGRTMIN+3"], 0),
        (["--stop-signal", "KILL"], 137),
    ],
)


def docker(*words):
    return subprocess.run(["docker", *words], capture_output=True, text=True, check=True).stdout


@pytest.fixture(scope="module")
def image(tmp_path_factory):
    folder, tag = tmp_path_factory.mktemp("image"), f"labrys-test-stop:{token_hex(4)}"
    (folder / "server.c").write_text(SERVER)
    subprocess.run(["cc", "-static", "-o", "server", "server.c"], cwd=folder, check=True)
    recipe = 'FROM scratch\nCOPY server /\nSTOPSIGNAL SIGUSR1\nCMD ["/server"]\n'
    (folder / "Dockerfile").write_text(recipe)
    docker("build", "--tag", tag, str(folder))
    yield tag
    docker("rmi", tag)


@pytest.mark.integration(needs=["docker", "compiler", "simulated-containers"])
@CASES
def test_a_simulated_container(tmp_path, image, options, code):
    members = f"""image = {image!r}
    def command(self, node): return ["/server"]
    def docker_options(self, node): return {["--restart", "always", *options]}"""
    plan = "[{at_s: 0.3, hold_s: 0.3, kind: restart, options: {modes: [together]}}]"
    words = ("--time-limit", "2.5", "--fault-plan", plan)
    results, (seen,) = run_notes(tmp_path, "plain", *words, system=notes_with(tmp_path, members))
    assert (results["verdict"], seen["n1"]["exit_code"]) == ("valid", code)
    assert seen["n1"]["stop_s"] == ("--stop-timeout" in options)  # The time is simulated.
    assert (tmp_path / "runs/latest/nodes/n1/log").read_text().count("ready") == 2


@pytest.mark.integration(needs=["docker", "compiler", "simulated-containers"])
def test_the_responses_of_a_simulated_container_can_be_cut(tmp_path, image):
    members = f"""image = {image!r}
    def command(self, node): return ["/server"]"""
    plan = "[{at_s: 0.3, hold_s: 0.5, kind: answers, options: {modes: [cut]}}]"
    words = ("--time-limit", "1.5", "--fault-plan", plan)
    results, (seen,) = run_notes(tmp_path, "plain", *words, system=notes_with(tmp_path, members))
    assert results["verdict"] == "valid"
    assert seen["n1"]["packets"]
    assert '"error"' in (tmp_path / "runs/latest/history.jsonl").read_text()


@pytest.mark.integration(needs=["docker", "compiler"])
@CASES
def test_a_real_container(tmp_path, image, options, code):
    name = docker("create", "--pull", "never", "--network", "none", *options, image).strip()
    client, env = connect(), Programs()
    program = Program("n1", client.containers.get(name))
    env.programs = {"n1": program}
    try:
        program.watch()
        program.start()
        logs = program.container.logs(stream=True)
        next(logs)
        logs.close()
        logs._response.close()
        assert ContainerSupervisor(Origin.IMAGE, env, env.programs, print).stop("n1") == code
        program.save_log(tmp_path)
        assert ("during=graceful-stop" in (tmp_path / "log").read_text()) is (code == 5)
    finally:
        program.unwatch()
        client.close()
        docker("rm", "-f", name)
