"""Files, folders, their names and locks, and files in memory."""

import fcntl
import mmap
import os
import stat
import struct
import tempfile
import time
from os import O_APPEND, O_CREAT, O_RDONLY, O_RDWR, O_WRONLY, SEEK_CUR

from seeing import case, content, error_of, later, opened, settle, tried


@case
def position_follows_reads_and_writes():
    file = opened(b"abcdef")
    yield os.read(file, 2), os.write(file, b"X"), os.pread(file, 9, 1), os.pwrite(file, b"Y", 0)
    yield os.lseek(file, 0, SEEK_CUR), os.lseek(file, -1, os.SEEK_END), os.read(file, 9)
    yield os.read(file, 9), tried(os.lseek, file, -1, os.SEEK_SET), content()


@case
def negative_offsets():
    file = opened(b"abc")
    yield tried(os.pread, file, 1, -1), tried(os.pwrite, file, b"X", -1)
    yield tried(os.pwrite, file, b"X", -2), tried(os.ftruncate, file, -1), content()


@case
def vectors():
    file, parts = opened(), [bytearray(2), bytearray(3)]
    flags = getattr(os, "RWF_DSYNC", 0)  # A Python for an older C library has no flags.
    yield os.writev(file, [b"ab", b"", b"c"]), os.pwritev(file, [b"d", b"e"], 2, flags)
    yield os.preadv(file, parts, 0), parts, os.readv(file, parts), parts


@case
def gap_reads_as_zeros():
    file = opened(b"a")
    yield os.pwrite(file, b"b", 3), os.pwrite(file, b"", 9), content()


@case
def append_writes_at_the_end():
    file = opened(b"ab", flags=O_RDWR | O_APPEND)
    yield os.write(file, b"c"), os.lseek(file, 0, SEEK_CUR), os.pwrite(file, b"d", 0), content()
    fcntl.fcntl(file, fcntl.F_SETFL, 0)
    yield os.pwrite(file, b"e", 0), content()


@case
def file_for_writing_cannot_be_read():
    file = opened(b"ab", flags=O_WRONLY)
    yield tried(os.read, file, 1), tried(os.pread, file, 1, 0), error_of(mmap.mmap, file, 2)


@case
def file_for_reading_cannot_be_changed():
    file = opened(b"ab", flags=O_RDONLY)
    yield tried(os.write, file, b"c"), tried(os.ftruncate, file, 0), error_of(mmap.mmap, file, 2)
    yield tried(os.posix_fallocate, file, 0, 9), tried(os.fsync, file), content()


@case
def flags_are_kept():
    for flags in (O_WRONLY | O_APPEND, O_RDWR | os.O_DSYNC, O_WRONLY | os.O_SYNC | os.O_TRUNC):
        file = opened(flags=flags)
        yield fcntl.fcntl(file, fcntl.F_GETFL) & (flags | os.O_ACCMODE), os.write(file, b"a")


@case
def errors_of_open():
    opened()
    os.symlink("file", "link")
    os.symlink("loop", "loop")
    for name, flags in (
        *(("missing", O_RDONLY), ("no/file", O_CREAT), ("file/x", O_RDONLY), ("", O_RDONLY)),
        *(("file", O_CREAT | os.O_EXCL), ("file", os.O_DIRECTORY), (".", O_WRONLY)),
        *(("link", os.O_NOFOLLOW), ("loop", O_RDONLY), ("x" * 300, O_CREAT)),
    ):
        yield error_of(os.open, name, flags)


@case
def truncate_and_reserve():
    file = opened(b"abcdef")
    yield os.ftruncate(file, 2), os.truncate("file", 3), content()
    yield os.posix_fallocate(file, 1, 4), os.posix_fallocate(file, 0, 1), content()
    yield tried(os.posix_fallocate, file, 0, 0), tried(os.truncate, ".", 0)
    os.open("file", O_WRONLY | os.O_TRUNC)
    yield content()


@case
def flushes():
    file, folder = opened(b"a"), os.open(".", O_RDONLY)
    yield [tried(flush, each) for flush in (os.fsync, os.fdatasync) for each in (file, folder, 999)]


@case
def duplicates_share_the_position():
    file = opened(b"abc")
    twin, high = os.dup(file), fcntl.fcntl(file, fcntl.F_DUPFD, 700)
    yield os.read(file, 1), os.read(twin, 1), os.read(high, 1), high
    os.close(high)
    os.close(twin)
    yield os.dup(file) == twin


@case
def removed_file_stays_open():
    file = opened(b"a")
    os.unlink("file")
    yield os.pwrite(file, b"b", 1), os.fsync(file), os.read(file, 9), os.fstat(file).st_nlink
    yield os.listdir(), tried(os.unlink, "file")


@case
def rename_replaces():
    old, new = opened(b"old"), opened(b"new", "next")
    os.rename("next", "file")
    yield content(), os.read(old, 9), os.listdir(), os.path.samestat(os.fstat(new), os.stat("file"))


@case
def errors_of_names():
    opened()
    os.makedirs("full/inner")
    os.mkdir("empty")
    for names in (("no", "x"), ("file", "empty"), ("empty", "file"), ("full", "full/inner/x")):
        yield tried(os.rename, *names)
    yield tried(os.rmdir, "full"), tried(os.rmdir, "file"), tried(os.unlink, "empty")
    yield tried(os.mkdir, "file"), tried(os.mkdir, "no/x"), tried(os.chdir, "file")
    yield tried(os.rename, "full", "empty"), os.listdir("empty")


@case
def links():
    opened(b"a")
    os.link("file", "hard")
    os.symlink("file", "soft")
    yield os.stat("file").st_nlink, os.path.samefile("hard", "soft"), os.readlink("soft")
    yield os.lstat("soft").st_size, tried(os.link, "file", "hard"), tried(os.readlink, "file")
    os.unlink("file")
    yield content("hard"), os.path.exists("soft"), os.path.lexists("soft")


@case
def names_relative_to_a_folder():
    os.mkdir("inner")
    folder = os.open("inner", O_RDONLY)
    os.rename("inner", "moved")
    os.write(os.open("a", O_CREAT | O_WRONLY, dir_fd=folder), b"x")
    os.rename("a", "b", src_dir_fd=folder, dst_dir_fd=folder)
    yield os.listdir(folder), os.stat("b", dir_fd=folder).st_size, tried(os.read, folder, 1)
    os.unlink("b", dir_fd=folder)
    os.fchdir(folder)
    yield os.listdir(), os.path.basename(os.getcwd())


@case
def folder_lists_kinds_and_inodes():
    opened()
    os.mkdir("inner")
    for entry in sorted(os.scandir(), key=lambda entry: entry.name):
        yield entry.name, entry.is_dir(), entry.inode() == os.stat(entry.name).st_ino


@case
def modes():
    before = os.umask(0o027)
    file = os.open("file", O_CREAT | O_RDWR, 0o666)
    os.mkdir("inner")
    yield os.umask(before), [stat.filemode(os.stat(name).st_mode) for name in ("file", "inner")]
    os.fchmod(file, 0o400)
    yield stat.filemode(os.fstat(file).st_mode), os.access("file", os.X_OK)
    yield os.fstat(file).st_uid == os.getuid()


@case
def write_moves_the_time_of_a_file():
    file = opened(b"a")
    before = os.fstat(file).st_mtime
    settle()
    os.write(file, b"b")
    yield os.fstat(file).st_mtime > before, abs(time.time() - before) < 600


@case
def new_file_and_its_folder_have_the_time_of_day():
    opened()
    yield [abs(time.time() - os.stat(name).st_mtime) < 600 for name in ("file", ".")]


@case
def times_can_be_set():
    opened()
    os.utime("file", (1000, 2000))
    yield os.stat("file").st_mtime, tried(os.utime, "missing")


@case
def disk_has_room():
    facts = os.statvfs(".")
    yield 0 < facts.f_bavail <= facts.f_blocks, facts.f_namemax, error_of(os.statvfs, "missing")


@case
def flock_excludes():
    one, other = opened(), os.open("file", O_RDWR)
    fcntl.flock(one, fcntl.LOCK_SH)
    yield [tried(fcntl.flock, other, how | fcntl.LOCK_NB) for how in (fcntl.LOCK_EX, fcntl.LOCK_SH)]
    os.close(one)
    yield tried(fcntl.flock, other, fcntl.LOCK_EX | fcntl.LOCK_NB)


@case
def flock_waits():
    one, other = opened(), os.open("file", O_RDWR)
    fcntl.flock(one, fcntl.LOCK_EX)
    later(fcntl.flock, one, fcntl.LOCK_UN)
    yield fcntl.flock(other, fcntl.LOCK_EX)


@case
def locks_of_ranges():
    one, other = opened(), os.open("file", O_RDWR)
    for file, start in ((one, 0), (other, 5), (other, 10)):
        lock = struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, start, 10, 0)
        yield error_of(fcntl.fcntl, file, fcntl.F_OFD_SETLK, lock)


@case
def copy_between_files():
    source, target = opened(b"abcdef", "source"), opened()
    yield os.sendfile(target, source, 1, 2), os.sendfile(target, source, None, 99), content()


@case
def temporary_files():
    with tempfile.TemporaryFile() as file, tempfile.TemporaryDirectory() as folder:
        yield file.write(b"a"), file.flush(), os.fsync(file), os.listdir(folder)


@case
def devices():
    null = os.open("/dev/null", O_RDWR)
    yield os.write(null, b"a"), os.read(null, 1), stat.S_ISCHR(os.fstat(null).st_mode)
    yield os.read(os.open("/dev/zero", O_RDONLY), 2)
    yield len(os.read(os.open("/dev/urandom", O_RDONLY), 9)), os.urandom(16) != os.urandom(16)


@case
def shared_map_is_the_file():
    file = opened(b"abcd")
    with mmap.mmap(file, 4) as memory:
        memory[0:1] = b"X"
        os.pwrite(file, b"Y", 1)
        yield memory[:], content(), memory.flush()
        memory[2:3] = b"Z"
    yield content()


@case
def private_map_is_a_copy():
    with mmap.mmap(opened(b"ab"), 2, access=mmap.ACCESS_COPY) as memory:
        memory[0:1] = b"X"
        yield memory[:], content()


@case
def map_grows_with_its_file():
    with mmap.mmap(opened(b"ab"), 2) as memory:
        memory.resize(10_000)
        memory[9_999:] = b"Z"
        yield memory.flush(), memory[:3], content()[-2:]


@case
def read_into_a_map():
    source = opened(b"xy", "source")
    with mmap.mmap(opened(b"ab"), 2) as memory:
        yield os.readv(source, [memory]), content()


@case
def changes_of_names_date_their_folder():
    opened()
    here = os.open(".", os.O_RDONLY)
    for change in (
        lambda: os.mkdir("inner"),
        lambda: os.link("file", "link"),
        lambda: os.symlink("file", "pointer"),
        lambda: os.replace("link", "other", src_dir_fd=here, dst_dir_fd=here),
        lambda: os.unlink("other", dir_fd=here),
        lambda: os.close(os.open("new", os.O_CREAT, dir_fd=here)),
    ):
        change()
        yield abs(time.time() - os.stat(".").st_mtime) < 600
    yield [abs(time.time() - os.lstat(name).st_mtime) < 600 for name in sorted(os.listdir())]
