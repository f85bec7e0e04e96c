"""Which flushes commit the journal: the same on every faulty disk, and as on ext4 and XFS."""

import os
import shutil
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest
from tests.control.nemesis.disks.test_disks import inside
from tests.control.sim.programs.simulated_program import PROGRAM, SimulatedProgram

from labrys.control.nemesis.disks import volume
from labrys.control.sim.native.guest import NativeGuest
from labrys.control.spec.spec import Spec

_BEGIN = """
import mmap, os
log, folder = os.open("data/log", os.O_RDWR), os.open("data", os.O_RDONLY)
os.posix_fallocate(log, 0, 3 * 4096)
os.pwrite(log, b"o" * 4096, 0)
with open("data/state/next", "w") as file:
    file.write("new")
    file.flush()
    os.fsync(file)
os.fsync(log)
os.rename("data/state/next", "data/state/now")
"""
_FILES = {"data/log": b"", "data/state/now": b"old"}
_AFTER_A_RENAME = {
    "os.pwrite(log, b'n', 0); os.fdatasync(log)": "old",
    "os.pwrite(log, b'n', 0); os.fsync(log)": "new",
    "os.pwrite(log, b'n', 4096); os.fdatasync(log)": "new",  # the first write to reserved space
    "os.pwrite(log, b'n', 3 * 4096); os.fdatasync(log)": "new",
    "os.write(os.open('data/log', os.O_RDWR | os.O_DSYNC), b'n')": "old",
    "os.write(os.open('data/log', os.O_RDWR | os.O_SYNC), b'n')": "new",
    "pages = mmap.mmap(log, 4096); pages[0] = 1; pages.flush()": "old",
    "os.fsync(log)": "old",
    "os.fsync(folder)": "old",
    "os.fsync(os.open('data/state', os.O_RDONLY))": "new",
    "os.fsync(os.open('data/state/now', os.O_RDONLY))": "new",
    "os.fdatasync(os.open('data/state/now', os.O_RDONLY))": "old",
    "os.fdatasync(os.open('data/other', os.O_CREAT | os.O_RDWR))": "new",
}
"""By what a program does next: which file a power failure leaves under the new name."""


@pytest.mark.parametrize(
    "is_native",
    [
        pytest.param(False, marks=pytest.mark.integration(needs="simulator")),
        pytest.param(True, marks=pytest.mark.integration(needs="native")),
    ],
)
def test_a_simulated_flush_keeps_a_rename_only_if_it_commits_the_journal(tmp_path, is_native):
    program = (
        f"{_BEGIN}import sys\nexec({[*_AFTER_A_RENAME]}[int(sys.argv[1][1:]) - 1])\nprint('done')"
    )
    with SimulatedProgram(tmp_path, program, nodes=len(_AFTER_A_RENAME)) as simulated:
        machines = simulated.env.machines.values()
        for machine in machines:
            machine.data_dir = f"{machine.inside}/data"
            simulated.env.upload(machine.name, _FILES)
            machine.keep_names(volume.JOURNAL)
            if is_native:
                guest = NativeGuest(Spec(seed=1, stall_every=0), tmp_path)
                guest.start_python(machine, ["-S", PROGRAM, machine.name], {})
        if not is_native:
            simulated.start()
        simulated.world.sleep(3)
        for machine in machines:
            assert simulated.output(machine.name) == ["done"]
            machine.cut_power()
            machine.kill()
            machine.restore_power(volume.LOSE, "seed")
        left = [(machine.home / "data/state/now").read_text() for machine in machines]
    assert dict(zip(_AFTER_A_RENAME, left, strict=True)) == _AFTER_A_RENAME


@pytest.mark.integration(needs=("netns", "fuse"))
def test_a_real_flush_keeps_a_rename_only_if_it_commits_the_journal(tmp_path):
    code = f"""
import subprocess
play.layer.mount("n1")
for steps in {[*_AFTER_A_RENAME]}:
    env.run("n1", f"rm -r {{env.home('n1')}}/data/*")
    env.upload("n1", {_FILES})
    play.layer.command("n1", "sync")
    subprocess.run([sys.executable, "-Sc", {_BEGIN!r} + steps], cwd=env.home("n1"), check=True)
    play.layer.command("n1", "cut")
    play.layer.restore("n1")
    tell(Path(env.home("n1"), "data/state/now").read_text())
"""
    assert dict(zip(_AFTER_A_RENAME, inside(tmp_path, code), strict=True)) == _AFTER_A_RENAME


@pytest.mark.nightly
@pytest.mark.integration
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("kind", ["ext4", "xfs"])
def test_the_model_can_produce_what_a_real_file_system_leaves(tmp_path, kind):
    if os.geteuid() or not Path("/dev/loop-control").exists() or not shutil.which(f"mkfs.{kind}"):
        pytest.skip(f"needs root, loop devices and mkfs.{kind}")
    module = "tests.control.nemesis.disks.crash_states"
    done = subprocess.run(
        ["unshare", "--mount", sys.executable, "-m", module, kind, tmp_path, "300"],
        cwd=Path(__file__).parents[4],
        capture_output=True,
        text=True,
    )
    assert done.returncode == 0, done.stderr
    counts = Counter(done.stdout.splitlines())
    assert counts.total() == 300
    assert counts.keys() <= {"lose", "tear", "holes", "writeback"}, counts
    assert counts["lose"] > 200, "the model must usually predict the very state"
