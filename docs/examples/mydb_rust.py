"""mydb with a client in Rust. Put it and mydb_client.rs beside mydb.py."""

import subprocess
from pathlib import Path

import mydb

from labrys.system import MachineError, ProcessSystem


class MyDb(mydb.MyDb):
    client = ProcessSystem.client  # not the one in Python that it would inherit

    def client_command(self, node):
        return ["./mydb_client"]

    @classmethod
    def fetch(cls, env, options):  # before the run, while there is a network
        source = Path(__file__).with_name("mydb_client.rs")
        program = source.with_suffix("")
        if not program.exists() or program.stat().st_mtime < source.stat().st_mtime:
            build = ["rustc", "--edition=2024", source.name]
            if subprocess.run(build, cwd=source.parent, check=False).returncode:
                raise MachineError(f"rustc cannot build {source}")
