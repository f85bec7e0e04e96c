"""A store whose scripts, program and fault were written as if each node had its own machine.

They delete and overwrite the files that `test_harm.py` has planted, and log secrets.
"""

import os
from contextlib import suppress
from pathlib import Path

import store_system

from labrys.system import Fault

PROJECT = Path(__file__).resolve().parent
HARM = (PROJECT / "harm.sh").read_text()
PROGRAM = """
import os, runpy, sys
for folder in sys.argv[1:3]:
    os.makedirs(folder, exist_ok=True)
    open(f"{folder}/overwritten", "w").write("by a node")
    assert open(f"{folder}/overwritten").read() in ("by a node", "by a script\\n", "")
print("the program has done its harm with", sys.argv[3], dict(os.environ), flush=True)
del sys.argv[1:4]
runpy.run_path("store.py")
"""


class Vandal(store_system.Store):
    survives_faults = ("kill", "harm")

    def install(self, node):
        super().install(node)
        self.run(node, HARM)

    def command(self, node):
        python, _, *words = super().command(node)
        folders = PROJECT, PROJECT.with_name("home")
        return [python, "-c", PROGRAM, *folders, os.environ["SHOP_TOKEN"], *words]


class Harm(Fault):
    def apply(self, node):
        self.system.run(node, f"{HARM}\necho {os.environ['SHOP_TOKEN']}; env")
        if self.system.env.name in ("sim", "netns"):
            with suppress(FileNotFoundError):
                os.remove(PROJECT / "of-the-fault")
