"""The program that builds private views of this machine's files, and keeps one alive.

    python -I -S keeper.py USER

The problem. Nodes need this machine's programs and the user's project, but a script that was
written for a container deletes and overwrites absolute paths.

The idea. A view is a mount namespace whose root is a read-only copy of all mounts. Overlays then
make its folders writable again. They keep the changes in a tmpfs that ends with the namespace, so
nothing is left even after SIGKILL. If an overlay cannot be mounted, its folder stays read-only.

Without root, Linux has two more rules:

- It refuses an overlay on a folder that has mounts below it. Such a folder is rebuilt entry by
  entry instead, and only its subfolders get overlays.
- An overlay cannot change anything below a folder of another user, except in its own top folder.
  So /var/tmp, or a project below /srv, needs an overlay of its own.

Each run pays for the start of this program, so it imports little, and nothing from labrys.
"""

import ctypes
import errno
import marshal
import os
import stat
import sys

NEW_MOUNTS, NEW_USER = 1 << 17, 1 << 28
READ_ONLY, NO_SUID, NO_DEVICES, NO_EXEC = 1, 2, 4, 8
BIND, RECURSIVELY, PRIVATE, SHARED = 1 << 12, 1 << 14, 1 << 18, 1 << 20
_REMOUNT, _MOVE, _UNBINDABLE, _SLAVE = 1 << 5, 1 << 13, 1 << 17, 1 << 19
_LOCKED = {"nosuid": NO_SUID, "nodev": NO_DEVICES, "noexec": NO_EXEC}
"""The options that a user namespace may not drop."""
_OUT_OF_REACH = (errno.ENOENT, errno.ENOTDIR, errno.EINVAL, errno.EACCES, errno.ESTALE)
"""The errors for a mount that another one hides, or that this user cannot reach."""

_STAGE = "/sys"
"""Where the view is put together. No overlay needs the files that this hides."""
_ROOT = f"{_STAGE}/root"
_USUAL = (
    *("/", "/dev/shm", "/etc", "/opt", "/run", "/srv", "/tmp", "/usr/local/bin"),
    *("/var/cache", "/var/lib", "/var/log", "/var/tmp"),
)
"""Where programs and scripts for containers tend to write."""
_LOCAL = ("bcachefs", "btrfs", "ext2", "ext3", "ext4", "f2fs", "tmpfs", "xfs", "zfs")
"""The file systems that always get an overlay. Mounting one on a remote file system can hang."""
_DEVICES = (
    *("fd", "full", "fuse", "kvm", "net", "null", "random", "shm"),
    *("stderr", "stdin", "stdout", "tty", "urandom", "zero"),
)
"""What a view has in /dev. A read-only mount would not protect a disk's device from root."""

_libc = ctypes.CDLL(None, use_errno=True)


def call_libc(function: str, *args: object, path: str | None = None) -> int:
    """Return the result of a function of the C library. Raises OSError, which names `path`."""
    result: int = getattr(_libc, function)(*args)
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number), path)
    return result


def mount(source: str, target: str, kind: str, flags: int, options: str = "") -> None:
    """Call mount(2). Raises OSError."""
    words = map(os.fsencode, (source, target, kind))
    call_libc("mount", *words, ctypes.c_ulong(flags), os.fsencode(options), path=target)


def unshare(flags: int, *, as_root: bool) -> bool:
    """Enter new namespaces, and return whether that took a user namespace. Raises OSError.

    In a user namespace, the user is root if `as_root` is set, and otherwise keeps their ID.
    """
    uid, gid = os.geteuid(), os.getegid()
    if uid == 0 and _libc.unshare(flags) == 0:
        return False
    call_libc("unshare", flags | NEW_USER)
    maps = {
        "setgroups": "deny",  # Otherwise an unprivileged process may not write gid_map.
        "uid_map": f"{0 if as_root else uid} {uid} 1",
        "gid_map": f"{0 if as_root else gid} {gid} 1",
    }
    for name, text in maps.items():
        with open(f"/proc/self/{name}", "w") as file:
            file.write(text)
    return True


def mounts() -> dict[str, tuple[str, list[str]]]:
    """Return the type and the options of the topmost mount at each place."""
    found = {}
    with open("/proc/self/mountinfo", "rb") as lines:
        for fields in map(bytes.split, lines):
            place = os.fsdecode(fields[4].decode("unicode_escape").encode("latin-1"))
            found[place] = fields[fields.index(b"-") + 1].decode(), fields[5].decode().split(",")
    return found


class Builder:
    """Builds one view. Sources are paths of the machine, and targets lie below `_ROOT`."""

    def __init__(self) -> None:
        self._mounts = mounts()
        self._done: set[str] = set()
        self._has_overlays = False
        with open("/proc/self/uid_map") as ranges:
            self._is_root = ranges.read().split() == ["0", "0", "4294967295"]

    def build(
        self,
        wanted: list[str],
        read_only: list[str],
        shared: list[tuple[str, str]],
        aliases: list[tuple[str, str]],
    ) -> tuple[bool, int]:
        """Enter a new view. Return whether it has overlays, and an open folder with their changes.

        The folders `wanted` get overlays besides the usual ones, and those in `read_only` get none.
        Each pair in `shared` shows a real folder at a place of the view. Each pair in `aliases`
        shows a folder of the view at a second place. Raises OSError.
        """
        call_libc("unshare", NEW_MOUNTS)
        self._copy_mounts()
        plain = {place: os.open(_ROOT + place, os.O_PATH) for place in read_only}
        self._make_devices()
        self._make_writable(wanted, skipped=[target for _, target in shared])
        for place, folder in plain.items():
            _bind_open(folder, place)
        aliased = {target: os.open(_ROOT + source, os.O_PATH) for source, target in aliases}
        for source, target in shared:
            mount(source, _ROOT + target, "", BIND | RECURSIVELY)
        for target, folder in aliased.items():
            _bind_open(folder, target)
        changes = os.open(f"{_STAGE}/changes", os.O_RDONLY)
        # Whoever enters a namespace gets the topmost mount on / as its root.
        os.chdir(_ROOT)
        mount(".", "/", "", _MOVE)
        os.chroot(".")
        return self._has_overlays, changes

    def _copy_mounts(self) -> None:
        mount("tmpfs", _STAGE, "tmpfs", 0, "mode=755")
        for name in ("root", "changes", "work"):
            os.mkdir(f"{_STAGE}/{name}")
        mount("", _STAGE, "", _UNBINDABLE)  # so that the copy leaves it out
        mount("/", _ROOT, "", BIND | RECURSIVELY)
        mount("", _STAGE, "", PRIVATE | RECURSIVELY)
        for place, (_, options) in self._mounts.items():
            if "ro" not in options and place != "/proc":
                _make_read_only(place, options)
        mount(f"{_ROOT}/proc/sys", f"{_ROOT}/proc/sys", "", BIND | RECURSIVELY)
        _make_read_only("/proc/sys", self._mounts["/proc"][1])

    def _make_devices(self) -> None:
        self._rebuild("/dev", [name for name in _DEVICES if os.path.lexists(f"/dev/{name}")])
        os.mkdir(f"{_ROOT}/dev/pts")
        mount("devpts", f"{_ROOT}/dev/pts", "devpts", 0, "newinstance,ptmxmode=666")
        os.symlink("pts/ptmx", f"{_ROOT}/dev/ptmx")

    def _make_writable(self, wanted: list[str], skipped: list[str]) -> None:
        local = [
            place
            for place, (kind, options) in self._mounts.items()
            if kind in _LOCAL and "rw" in options and not _is_within(place, "/dev", "/proc", "/sys")
        ]
        places = {*map(os.path.realpath, (*_USUAL, *wanted)), *filter(_may_write, local)}
        for place in sorted(filter(os.path.isdir, places)):
            if not _is_within(place, *skipped) and (top := self._top(place)) not in self._done:
                self._cover(top)

    def _top(self, place: str) -> str:
        """Return the highest folder whose overlay can change this one."""
        while place != "/" and place not in self._mounts and self._is_own(place):
            parent = os.path.dirname(place)
            if place in self._done or not (parent in self._done or self._is_own(parent)):
                break
            place = parent
        return place

    def _is_own(self, place: str) -> bool:
        """Whether it is a folder that an overlay can copy."""
        try:
            facts = os.lstat(place)
        except OSError:
            return False
        # Other users appear as nobody, so the IDs are not enough if nobody runs labrys.
        return stat.S_ISDIR(facts.st_mode) and (
            self._is_root
            or (
                (facts.st_uid, facts.st_gid) == (os.geteuid(), os.getegid())
                and not facts.st_mode & stat.S_ISVTX
                and _may_write(place)
            )
        )

    def _cover(self, place: str) -> None:
        """Make a folder writable, as far as Linux allows that."""
        below = [each for each in self._mounts if each != place and _is_within(each, place)]
        try:
            self._overlay(place, below)
        except OSError:
            if below and os.access(place, os.R_OK | os.X_OK):
                names = self._rebuild(place, os.listdir(place))
                for path in (os.path.join(place, name) for name in names):
                    if path not in self._mounts and _may_write(path):
                        self._cover(path)

    def _overlay(self, place: str, below: list[str]) -> None:
        """Mount an overlay, and put the mounts `below` it back."""
        upper = self._new_folder(place)
        os.mkdir(work := f"{_STAGE}/work/{os.path.basename(upper)}")
        os.chdir(place)  # Its path may have commas and colons.
        # With xino, all files keep one device and their inode numbers. Only root can have the
        # redirects that let a folder of the machine be renamed.
        how = "xino=on,index=off," + ("redirect_dir=on" if self._is_root else "userxattr")
        before = os.open(_ROOT + place, os.O_PATH)
        try:
            layers = f"lowerdir=.,upperdir={upper},workdir={work}"
            mount("overlay", _ROOT + place, "overlay", 0, f"{layers},{how}")
            self._has_overlays = True
            for each in below:
                if not _is_within(os.path.dirname(each), *below):
                    _bind_again(before, os.path.relpath(each, place), place)
        finally:
            os.close(before)

    def _rebuild(self, place: str, names: list[str]) -> list[str]:
        """Replace a folder with a writable one, in which these entries are still read-only.

        Returns the names of its subfolders. Sockets and pipes are left out, because they would lead
        to the machine's daemons.
        """
        new, folders = self._new_folder(place), []
        before = os.open(_ROOT + place, os.O_PATH)
        mount(new, _ROOT + place, "", BIND)
        for name in sorted(names):
            try:
                mode = os.lstat(name, dir_fd=before).st_mode
            except OSError:  # It was removed just now, or is a mount that no longer answers.
                continue
            if stat.S_ISLNK(mode):
                os.symlink(os.readlink(name, dir_fd=before), f"{new}/{name}")
            elif stat.S_ISDIR(mode):
                os.mkdir(f"{new}/{name}")
                _bind_again(before, name, place)
                folders.append(name)
            elif stat.S_ISREG(mode) or stat.S_ISCHR(mode):
                os.mknod(f"{new}/{name}")
                _bind_again(before, name, place)
        os.close(before)
        return folders

    def _new_folder(self, place: str) -> str:
        """Return an empty folder for the changes to a place, with the same mode and owner."""
        self._done.add(place)
        folder, facts = f"{_STAGE}/changes/{len(os.listdir(f'{_STAGE}/changes'))}", os.stat(place)
        os.mkdir(folder)
        os.chmod(folder, stat.S_IMODE(facts.st_mode) | stat.S_IRWXU)
        if self._is_root:
            os.chown(folder, facts.st_uid, facts.st_gid)
        return folder


def _is_within(path: str, *folders: str) -> bool:
    return any(f"{path}/".startswith(f"{folder.rstrip('/')}/") for folder in folders)


def _may_write(place: str) -> bool:
    return os.access(place, os.W_OK)


def _make_read_only(place: str, options: list[str]) -> None:
    flags = _REMOUNT | BIND | READ_ONLY | sum(_LOCKED.get(option, 0) for option in options)
    try:
        mount("", _ROOT + place, "", flags)
    except OSError as error:
        if error.errno not in _OUT_OF_REACH:
            raise


def _bind_again(before: int, name: str, place: str) -> None:
    """Show an entry of the folder that was at a place before a mount hid it."""
    try:
        mount(f"/proc/self/fd/{before}/{name}", f"{_ROOT}{place}/{name}", "", BIND | RECURSIVELY)
    except OSError as error:
        if error.errno not in _OUT_OF_REACH:
            raise


def _bind_open(folder: int, place: str) -> None:
    mount(f"/proc/self/fd/{folder}", _ROOT + place, "", BIND | RECURSIVELY)
    os.close(folder)


def _answer(answer: str | bool | tuple[bool, int]) -> None:
    os.write(1, marshal.dumps(answer))


def _main(user: str) -> None:
    """Answer whether there is a user namespace. Then build a view for each plan on standard input.

    The plan None ends the view. After an error, the answer is its text and the program exits.
    """
    has_user_namespace = unshare(NEW_MOUNTS, as_root=user == "root")
    mount("", "/", "", _SLAVE | RECURSIVELY)
    machine = os.open("/proc/self/ns/mnt", os.O_RDONLY)
    _answer(has_user_namespace)
    while True:
        has_overlays, changes = Builder().build(**marshal.load(sys.stdin.buffer))
        _answer((has_overlays, changes))
        marshal.load(sys.stdin.buffer)
        os.close(changes)
        call_libc("setns", machine, NEW_MOUNTS)


if __name__ == "__main__":
    try:
        _main(*sys.argv[1:])
    except (EOFError, BrokenPipeError):
        pass  # labrys has ended.
    except OSError as error:
        _answer(str(error))
