"""The private view of this machine's files. A temporary folder stands for the user's files."""

import os
import socket
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from textwrap import dedent

import pytest

from labrys.control.environments.view.folders import Folders, gathered
from labrys.control.environments.view.landlock import Landlock
from labrys.control.environments.view.view import Keeper, View
from labrys.control.errors import UsageError

VIEWS = pytest.mark.integration(needs="simulator")
CHANGES = (
    "echo new >file",
    "echo more >>file",
    "rm file",
    "mv file other",
    "chmod 600 file",
    "touch -d 2001-01-01 file",
    "ln file hard && echo new >hard",
    "ln -s $PWD ../own/link && rm ../own/link/file",
    "rm /proc/self/root$PWD/file",
    "rm -r sub && mkdir sub && test ! -e sub/file",
    "mv sub other",
    "cd .. && rm -r project",
)


@pytest.fixture
def project(tmp_path):
    """A folder that has to be the same after the test. Its name is hard for a mount's options."""
    folder = tmp_path / "a b,c:d\\e" / "project"
    for name in ("file", "sub/file", "../own/file"):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text("precious")
    before = state_of(folder)
    yield folder
    assert state_of(folder) == before


def state_of(folder):
    paths = (folder, *folder.rglob("*"))
    return {path: (path.stat().st_ctime_ns, path.is_file() and path.read_text()) for path in paths}


@pytest.fixture
def new_view(project):
    with ExitStack() as left:
        keeper, made = Keeper(as_root=True), []
        left.callback(keeper.end)

        def make(**folders):
            if made:
                keeper.leave()
            own = project.with_name("own")
            made.append(View(keeper, Folders((project,), **folders), {str(own): own}))
            return made[-1]

        yield make


def run(view, folder, script):
    words = ["nsenter", *view.nsenter_options, "sh", "-c", f'cd "$0" && {script}', folder]
    return subprocess.run(words, capture_output=True, text=True, check=False)


@VIEWS
def test_each_change_succeeds_and_ends_with_its_view(new_view, project):
    for change in CHANGES:
        view = new_view()
        before = view.changes()
        assert run(view, project, "cat file sub/file").stdout == "precious" * 2
        assert view.changes() == before
        done = run(view, project, change.replace("$PWD", '"$PWD"'))
        assert (done.returncode, done.stderr) == (0, ""), change
        assert view.changes() != before, change


@VIEWS
def test_scripts_of_one_run_see_each_others_changes_wherever_containers_write(new_view, project):
    name, view = f"labrys-test-{os.getpid()}", new_view()
    for folder in ("/", "/tmp", "/var/tmp", "/dev/shm", "/etc", "/var/lib", "/run", project):
        assert run(view, folder, f"mkdir {name} && echo here >{name}/file").returncode == 0
        assert run(view, folder, f"cat {name}/file").stdout == "here\n"
        assert view.path(f"{folder}/{name}/file").read_text() == "here\n"
        assert not Path(folder, name).exists()


@VIEWS
def test_only_the_runs_own_and_the_shared_folder_really_change(new_view, project):
    (cache := project.with_name("cache")).mkdir()
    view = new_view(shared=(cache,))
    assert run(view, project, "echo 1 >../cache/a && echo 2 >../own/b && : >../c").returncode == 0
    assert (cache / "a").read_text() + project.with_name("own").joinpath(
        "b"
    ).read_text() == "1\n2\n"
    assert not project.with_name("c").exists()


@VIEWS
def test_neither_disks_nor_kernel_settings_can_be_written(new_view):
    script = "find /dev -type b; test ! -w /proc/sys/vm/drop_caches && echo ok >/dev/stdout"
    assert run(new_view(), "/", script).stdout == "ok\n"


@VIEWS
def test_a_daemon_of_the_machine_does_not_get_a_nodes_requests(new_view, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # The path of a socket must be short.
    with socket.socket(socket.AF_UNIX) as daemon:
        daemon.bind("socket")
        daemon.listen()
        code = "import socket; socket.socket(socket.AF_UNIX).connect('socket')"
        assert "refused" in run(new_view(), tmp_path, f'{sys.executable} -c "{code}"').stderr


def after_mounts(project, mounts, script):
    """Return the output of a script in a view that is made without root, after these mounts."""
    code = f"""
        import subprocess, sys
        from pathlib import Path
        from labrys.control.environments.view.folders import Folders
        from labrys.control.environments.view.view import Keeper, View

        view = View(Keeper(as_root=True), Folders((Path.cwd(),)), {{}})
        words = ["nsenter", *view.nsenter_options, "sh", "-c", 'cd "$0"; ' + {script!r}, Path.cwd()]
        said = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        print(said.stdout + view.remark_on(said.stdout))
    """
    own = ("unshare", "--user", "--map-root-user", "--mount")
    inner = f'{mounts} && exec {" ".join(own)} "$0" -c "$1"'
    words = [*own, "sh", "-c", inner, sys.executable, dedent(code)]
    return subprocess.run(words, cwd=project, stdout=subprocess.PIPE, text=True, check=True).stdout


@VIEWS
def test_a_folder_with_a_mount_below_it_is_rebuilt(project):
    mounts = "mount -t tmpfs tmpfs ../own && echo mounted >../own/file && cd .."
    script = "rm project/file && : >new && cat own/file && rm own/file && ls own project"
    assert after_mounts(project, mounts, script).split() == ["mounted", "own:", "project:", "sub"]


@VIEWS
def test_a_write_fails_with_the_reason_where_linux_mounts_no_overlay(project):
    # Linux stacks only two overlays.
    mounts = (
        "mount -t tmpfs tmpfs ../own && cd ../own && mkdir a b c d e && : >a/file && "
        "mount -t overlay -o lowerdir=a:b overlay c && mount -t overlay -o lowerdir=c:d overlay e "
        "&& cd e"
    )
    said = after_mounts(project, mounts, "rm file")
    assert "Read-only file system" in said
    assert "Linux offers no private view" in said


@pytest.mark.integration
def test_landlock_refuses_changes_outside_and_leaves_labrys_free(project):
    try:
        landlock = Landlock([own := project.with_name("own")])
    except OSError:
        pytest.skip("this Linux has no Landlock")

    def attempt(script):
        words = ["sh", "-c", script]
        return landlock.call(lambda: subprocess.run(words, cwd=project, capture_output=True))

    for change in ("echo new >file", "rm file", "mv sub other", "mkdir new", "mv file ../own"):
        assert "no private view" in landlock.remark_on(attempt(change).stderr.decode()), change
    assert attempt("cat file >../own/copy 2>/dev/null").returncode == 0
    assert (own / "copy").read_text() == "precious"
    project.with_name("free").touch()


def test_a_shared_folder_is_created_and_a_bad_one_is_refused(tmp_path):
    def shared(folder):
        return gathered([Folders, lambda: Folders(shared=(folder,))]).shared

    assert shared(tmp_path / "a/b") == (tmp_path / "a/b",)
    assert (tmp_path / "a/b").is_dir()
    (tmp_path / "file").touch()
    with pytest.raises(UsageError, match=r"shared_folder: cannot create .*/file: File exists"):
        shared(tmp_path / "file")
    with pytest.raises(UsageError, match="whole machine"):
        shared(Path("/"))
