"""Prints what a container can see and do, one line each, and then answers on port 8000."""

import ctypes
import errno
import fcntl
import os
import signal
import socket
import stat
import subprocess
import sys
import time


def see(what, look):
    try:
        found = look()
    except socket.gaierror:
        found = "no such name"
    except OSError as error:
        found = errno.errorcode.get(error.errno, "timeout")
    print(f"seen: {what}: {found}", flush=True)


def shell(command):
    return subprocess.run(command, shell=True, capture_output=True, text=True).stdout.split()


def facts(path):
    status = os.stat(path)
    return f"{status.st_uid}:{status.st_gid} {stat.filemode(status.st_mode)}"


def read(path):
    with open(path) as file:
        return file.read().strip()


def write(path):
    with open(path, "a") as file:
        file.write("written\n")
    return "written"


def adopter():
    ours, theirs = os.pipe()
    if not (child := os.fork()):
        if not os.fork():
            time.sleep(0.2)
            os.write(theirs, str(os.getppid()).encode())
        os._exit(0)
    os.waitpid(child, 0)
    return os.read(ours, 16).decode()


def as_user(user, look):
    os.setegid(user)
    os.seteuid(user)
    try:
        return look()
    finally:
        os.seteuid(0)
        os.setegid(0)


def lock(how):
    how(os.open("/common/lock", os.O_RDWR | os.O_CREAT), fcntl.LOCK_EX | fcntl.LOCK_NB)
    return "locked"


def capabilities():
    head, sets = (ctypes.c_uint32 * 2)(0x20080522, 0), (ctypes.c_uint32 * 6)()
    ctypes.CDLL(None).capget(head, sets)
    return hex(sets[0])


def reaches(host):
    socket.create_connection((host, 8000), 1).close()
    return "reached"


def as_root():
    see("pid", lambda: (os.getpid(), os.getppid()))
    see("adopter of an orphan", adopter)
    see("survives a signal", lambda: os.kill(1, signal.SIGTERM))
    see("log by way of process 1", lambda: write("/proc/1/fd/1"))
    see("log by way of a link", lambda: os.symlink("/dev/stdout", "/out") or write("/out"))
    see("host name", lambda: (socket.gethostname(), read("/etc/hostname")))
    see("extra host", lambda: socket.gethostbyname("far.example"))
    see("replicas", lambda: len(socket.gethostbyname_ex("plain")[2]))
    see("alias", lambda: reaches("also-plain"))
    see("link", lambda: reaches("my-plain"))
    see("name in another network", lambda: socket.gethostbyname("apart"))
    see("address in another network", lambda: reaches("10.215.9.9"))
    see("name of a job that has ended", lambda: socket.gethostbyname("prepare"))
    see("file of the image", lambda: facts("/etc/shadow"))
    see("volume from the image", lambda: (facts("/var/mail"), os.listdir("/var/mail")))
    see("volume in memory", lambda: os.stat("/var/mail").st_dev == os.stat("/dev/shm").st_dev)
    see("volume from a job", lambda: (facts("/common/made"), read("/common/made")))
    see("lock of fcntl", lambda: lock(fcntl.lockf))
    see("lock of flock", lambda: lock(fcntl.flock))
    see("given away", lambda: os.chown("/etc/motd", 7, 8) or facts("/etc/motd"))
    see("made by another", lambda: as_user(5, lambda: write("/tmp/five") and facts("/tmp/five")))
    see("removed by a third", lambda: as_user(6, lambda: os.unlink("/tmp/five")))
    see("changed by a third", lambda: as_user(6, lambda: os.chmod("/tmp/five", 0o777)))
    see("below a closed folder", lambda: as_user(5, lambda: read("/root/.profile")))
    see("dropped", lambda: shell("setpriv --reuid 5 --regid 60 --clear-groups id"))
    see("tmpfs", lambda: (facts("/scratch"), write("/scratch/file")))
    see("secret", lambda: (read("/run/secrets/word"), write("/run/secrets/word")))
    see("config", lambda: (read("/etc/settings"), facts("/etc/settings")))
    see("mounted read-only", lambda: write("/code/new"))
    see("io_uring_setup without entries", lambda: ctypes.CDLL(None).syscall(425, 0, None))
    see("year", lambda: time.time() > os.stat("/etc/debian_version").st_mtime)


def as_others():
    see("secret of root", lambda: bool(read("/etc/shadow")))
    see("folder of root", lambda: write("/etc/new"))
    see("becoming root", lambda: os.setuid(0))
    see("giving away", lambda: write("/dev/shm/own") and os.chown("/dev/shm/own", 1, 1))
    see("first process", lambda: os.getpid() == 1)


see("ids", lambda: (os.getuid(), os.getgid(), sorted(os.getgroups()), capabilities()))
see("start", lambda: (sys.argv[1:], os.getcwd(), os.environ["HOME"], os.environ.get("PRICE")))
if "holds-locks" in sys.argv:
    lock(fcntl.lockf), lock(fcntl.flock)
elif "root" in sys.argv:
    as_root()
else:
    as_others()
server = socket.create_server(("", 8000))
while True:
    server.accept()[0].close()
