"""Short and complete help, and the advice for Jepsen's words."""

import re

import click
import pytest
from click.testing import CliRunner

from labrys.control.cli.help import ADVANCED
from labrys.control.cli.main import cli, main

COMMANDS = ["", *cli.commands, "maelstrom test", "maelstrom hunt", "maelstrom serve"]


def help_of(name: str, flag: str) -> str:
    result = CliRunner().invoke(cli, [*name.split(), flag], prog_name="labrys", terminal_width=78)
    assert result.exit_code == 0
    return result.output


@pytest.mark.parametrize("name", COMMANDS)
def test_short_help_fits_on_one_screen(name: str) -> None:
    lines = help_of(name, "-h").splitlines()
    assert len(lines) < 24
    assert max(map(len, lines)) <= 80


@pytest.mark.parametrize("name", COMMANDS)
def test_complete_help_lists_every_flag(name: str) -> None:
    command: click.Command = cli
    for word in name.split():
        assert isinstance(command, click.Group)
        command = command.commands[word]
    flags = [
        each.opts[0]
        for each in command.params
        if isinstance(each, click.Option) and not each.hidden
    ]
    listed = re.findall(r"^  (-[\w-]+)(?:, (-[\w-]+))?", help_of(name, "--help"), re.MULTILINE)
    for flag in flags:
        assert sum(flag in row for row in listed) >= 1
    assert len({row for row in listed if "--help" not in row}) >= len(flags)


def test_a_hunt_lists_its_own_flags_first() -> None:
    assert "Common options:\n  --seeds" in help_of("hunt", "--help")


def test_the_commands_begin_with_the_path_from_a_new_test_to_a_suite() -> None:
    listed = re.findall(r"(?m)^  ([a-z]+)  +[A-Z]", help_of("", "--help"))
    assert listed[:5] == ["new", "hunt", "show", "shrink", "suite"]


@pytest.mark.parametrize("name", ["test", "hunt", "bisect", "maelstrom test"])
def test_tuning_flags_are_listed_as_advanced(name: str) -> None:
    section = help_of(name, "--help").partition("\nAdvanced options")[2].partition("\n\n")[0]
    assert re.findall(r"(?m)^  --([\w-]+)", section) == ADVANCED.split()


@pytest.mark.parametrize(
    ("typed", "advice"),
    [
        ("test --nemesis partition", "--faults partition,kill"),
        ("hunt --nemesis=partition", "--faults partition,kill"),
        ("test --nemesis-interval 3", "--fault-interval 10"),
        ("test --node a", "--env ssh --hosts n1,n2,n3"),
        ("hunt -n a", "--nodes 3"),
        ("test -w bank", "--workload register"),
        ("test --test-count 3", "labrys hunt --seeds 10"),
        ("check --consistency-models serializable", "--level serializable"),
        ("test --key-dist zipf", "--option key_distribution=zipf"),
        ("analyze store/latest", "labrys check latest"),
        ("test --env sim --faults hammer-time", "did you mean 'pause'?"),
        ("test --env sim --faults bitflip", "did you mean 'corrupt:flip'?"),
        ("test --env sim --faults kill:primaries", "did you mean 'leader'?"),
        ("test --env sim --faults partition:primaries", "did you mean 'isolate-leader'?"),
        ("test --env sim --workload wr", "did you mean 'rw-register'?"),
        ("test --env sim --concurrency n2", "2n for two clients per node"),
    ],
)
def test_a_jepsen_word_leads_to_the_labrys_word(
    typed: str, advice: str, capfd: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as done:
        main(typed.split())
    assert done.value.code == 2
    (line,) = capfd.readouterr().err.splitlines()
    assert line.endswith(advice)
