"""The verdicts and failure names of the stored runs. Users keep such names in `known_bugs`.

`failures.json` has them as `labrys show` and `labrys check` give them, for each run.
`python -m tests.released.failures` adds new runs, and changes no other entry.
"""

import json
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.released.stored import STORED

from labrys.control.judging.failures.names import named_failures
from labrys.control.store.results import decode_results

LIST = Path(__file__).with_name("failures.json")
PINNED = json.loads(LIST.read_text())


def outcome(printed):
    """The verdict in what a command prints with `--json`, and then the names of the failures."""
    results = decode_results(printed.splitlines()[0])
    return [results.verdict, *(each.narrow_name for each in named_failures(results))]


def recheck(run):
    """The arguments with which a run says that it is checked again."""
    command = json.loads(Path(run, "results.json").read_text())["recheck"]
    return re.sub(r"/srv/\w+", "results", command).split()[1:]


def _outcomes(release, run):
    with tempfile.TemporaryDirectory() as copy:
        shutil.copytree(STORED / release, copy, symlinks=True, dirs_exist_ok=True)
        for words in (["show", run], recheck(Path(copy, run))):
            command = [sys.executable, "-m", "labrys", *words, "--json"]
            ended = subprocess.run(command, cwd=copy, capture_output=True, text=True)
            yield words[0], outcome(ended.stdout)


if __name__ == "__main__":
    for file in STORED.glob("*/results/*/2*/results.json"):
        if (name := str(file.parent.relative_to(STORED))) not in PINNED:
            PINNED[name] = dict(_outcomes(*name.split("/", 1)))
    lines = (f"{json.dumps(name)}: {json.dumps(PINNED[name])}" for name in sorted(PINNED))
    LIST.write_text("{\n" + ",\n".join(lines) + "\n}\n")
