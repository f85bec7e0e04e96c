"""Runs every command of README.md as a new user would, and prints how long each one took.

The commands run in empty folders with a new home directory, which are removed afterwards. `URL`
stands for the last commit of this checkout, so `pipx install` builds and installs its wheel. Tests
get a fixed seed, because a few random seeds are rightly inconclusive. With `--user`, the command
that needs Docker runs in the group `docker`. A user who still cannot reach Docker gets
`--env netns` instead, as the README advises, and the table shows that command.
"""

import argparse
import grp
import os
import pwd
import re
import resource
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
_TIMEOUT_S = 1800
_SEED = "1"
_SYSTEM_PATH = "/usr/local/bin:/usr/bin:/bin"
_NOT_INHERITED = re.compile(r"XDG_|PYTHON|PIPX_|MAKE|VIRTUAL_ENV|LABRYS_SHARED")


def command_blocks(readme: str) -> list[list[str]]:
    """Return the commands of each shell block, and then the commands that only the text names."""
    parts = re.split(r"(?ms)^```(\w*)\n(.*?)^```", readme)
    blocks = [
        [command for line in block.splitlines() if (command := re.sub(r"(^|\s+)#.*", "", line))]
        for language, block in zip(parts[1::3], parts[2::3], strict=True)
        if language in ("", "sh", "bash")
    ]
    shown = tuple(command for block in blocks for command in block)
    named = dict.fromkeys(re.findall(r"`(labrys [^`]+)`", "".join(parts[::3])))
    return [*blocks, [name for name in named if not any(each.startswith(name) for each in shown)]]


def is_as_promised(command: str, code: int, output: str) -> bool:
    """The README's hunt must find its bug, and every other command must succeed."""
    if command.startswith("labrys hunt"):
        return code == 1 and "INVALID" in output
    return code == 0


class Shell:
    """Runs commands as one user, and follows their changes of directory."""

    def __init__(self, home: Path, user: pwd.struct_passwd, python: Path) -> None:
        self._home, self._folder = home, home
        self._user = user
        self._environ = {
            **{name: text for name, text in os.environ.items() if not _NOT_INHERITED.match(name)},
            "HOME": str(home),
            "USER": user.pw_name,
            "LOGNAME": user.pw_name,
            "TMPDIR": str(home / "tmp"),
            "PATH": f"{home}/.local/bin:{python.parent}:{_SYSTEM_PATH}",
            "PYTHON": str(python),
            "SEED": _SEED,  # for `make demo`
        }

    def run(self, command: str) -> tuple[int, str]:
        """Return the exit code and the output of a command."""
        names = {"docker"}.intersection(command.split())
        groups = [group.gr_gid for group in grp.getgrall() if group.gr_name in names]
        ids = {"user": self._user.pw_uid, "group": self._user.pw_gid, "extra_groups": groups}
        done = subprocess.run(
            ["bash", "-c", f"trap 'pwd > ~/.folder' EXIT; {command}"],
            cwd=self._folder,
            env=self._environ,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=_TIMEOUT_S,
            **({} if self._user.pw_uid == os.getuid() else ids),
        )
        self._folder = Path((self._home / ".folder").read_text().rstrip("\n"))
        return done.returncode, done.stdout

    def prepare(self, command: str) -> str:
        """Run a command that is not in the README, and exit if it fails."""
        code, output = self.run(command)
        if code:
            sys.exit(f"{output}readme: `{command}` failed; can the user run this Python and pip?")
        return output.strip()


def _seconds() -> tuple[float, float]:
    """Return the wall clock, and the CPU time of all processes that were waited for."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.monotonic(), usage.ru_utime + usage.ru_stime


def _for_this_user(command: str, shell: Shell) -> str:
    """Return the command, with network namespaces in place of a Docker that is out of reach."""
    if "--env docker" in command and shell.run("labrys doctor docker --quiet")[0]:
        return command.replace("--env docker", "--env netns")
    return command


def _run_all(home: Path, user: pwd.struct_passwd, python: Path, skipped: list[str]) -> bool:
    repository = home / "labrys.git"
    subprocess.run(["git", "clone", "-q", "--bare", "--no-hardlinks", ROOT, repository], check=True)
    subprocess.run(["chown", "-R", f"{user.pw_uid}:{user.pw_gid}", home], check=True)
    shell = Shell(home, user, python)
    version = shell.prepare('mkdir -p tmp .local/bin && "$PYTHON" -V')
    shell.prepare('"$PYTHON" -m venv pipx && pipx/bin/pip install --quiet pipx')
    shell.prepare("ln -s ~/pipx/bin/pipx .local/bin")
    rows, has_passed = [], True
    for block in command_blocks((ROOT / "README.md").read_text()):
        shell.prepare('cd "$(mktemp -d -p ~)"')
        for written in (each for each in block if each not in skipped):
            command = _for_this_user(written, shell)
            print(f"$ {command}", flush=True)
            typed = command.replace("URL", repository.as_uri()).replace("PAGE", "index")
            if command.startswith(("labrys test", "labrys hunt")):
                typed += f" --seed {_SEED}"
            before = _seconds()
            code, output = shell.run(typed)
            wall_s, cpu_s = (now - then for now, then in zip(_seconds(), before, strict=True))
            print(output, flush=True)
            is_right = is_as_promised(command, code, output)
            has_passed &= is_right
            result = "ok" if is_right else "FAILED"
            rows.append(f"{wall_s:7.1f} {cpu_s:7.1f} {code:5}  {result:6}  {command}")
    print(f"README commands on {version} as {user.pw_name}")
    print(" wall s   CPU s  exit  result  command", *rows, sep="\n")
    return has_passed


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--python", default=sys.executable, help="default: this interpreter")
    parser.add_argument("--user", help="run as this user, which only root can do")
    parser.add_argument("--skip", action="append", default=[], metavar="COMMAND")
    options = parser.parse_args()
    python = shutil.which(options.python) or parser.error(f"there is no {options.python}")
    user = pwd.getpwnam(options.user) if options.user else pwd.getpwuid(os.getuid())
    with tempfile.TemporaryDirectory() as home:
        has_passed = _run_all(Path(home), user, Path(python).absolute(), options.skip)
    sys.exit(0 if has_passed else 1)


if __name__ == "__main__":
    main()
