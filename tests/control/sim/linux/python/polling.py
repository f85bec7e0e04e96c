"""Pipes, and the ways to wait for files."""

import fcntl
import os
import select
import socket
import stat
from functools import partial
from select import EPOLLET, EPOLLIN, EPOLLONESHOT, EPOLLOUT

from seeing import LONG_S, MOMENT_S, case, error_of, events, fill, later, named, opened, tried


def _ready(poll, timeout_s=0):
    return sorted(named(found) for _, found in poll.poll(timeout_s))


def _watched(flags):
    reader, writer = os.pipe()
    poll = select.epoll()
    poll.register(reader, flags)
    return poll, reader, writer


@case
def pipe_until_its_end():
    reader, writer = os.pipe()
    yield events(reader), events(writer), os.write(writer, b"abc"), events(reader)
    os.close(writer)
    yield events(reader), os.read(reader, 2), os.read(reader, 2), os.read(reader, 2), events(reader)


@case
def pipe_without_a_reader():
    reader, writer = os.pipe()
    os.close(reader)
    yield events(writer), tried(os.write, writer, b"a")


@case
def pipe_has_one_direction():
    reader, writer = os.pipe2(os.O_NONBLOCK)
    yield tried(os.write, reader, b"a"), tried(os.read, writer, 1), tried(os.read, reader, 1)


@case
def pipe_is_no_regular_file():
    reader, writer = os.pipe()
    yield stat.S_ISFIFO(os.fstat(reader).st_mode), os.isatty(reader)
    yield tried(os.lseek, reader, 0, 0), tried(os.pwrite, writer, b"a", 0), tried(os.fsync, writer)


@case
def pipe_fills_up():
    reader, writer = os.pipe2(os.O_NONBLOCK)
    yield fill(partial(os.write, writer)), events(writer)
    yield len(os.read(reader, 1 << 20)), events(writer)


@case
def small_write_to_a_pipe_is_whole():
    reader, writer = os.pipe2(os.O_NONBLOCK)
    yield os.write(writer, bytes(65_530)), tried(os.write, writer, bytes(100))
    yield len(os.read(reader, 1 << 20))


@case
def large_write_to_a_pipe_waits():
    reader, writer = os.pipe()
    with open(reader, "rb") as file:
        thread = later(file.read, 200_000)
        yield os.write(writer, bytes(200_000))
        thread.join()


@case
def close_wakes_the_other_end_of_a_pipe():
    reader, writer = os.pipe()
    later(os.close, writer)
    yield os.read(reader, 1)


@case
def flags_of_a_pipe():
    reader, writer = os.pipe()
    twin = os.dup(reader)
    os.set_blocking(reader, False)
    yield [fcntl.fcntl(file, fcntl.F_GETFL) for file in (reader, twin, writer)]
    os.set_inheritable(reader, True)
    yield os.get_inheritable(reader), os.get_inheritable(twin)


@case
def pipe_takes_the_number_of_a_file():
    (reader, writer), file = os.pipe(), opened()
    os.dup2(writer, file)
    os.close(writer)
    yield os.write(file, b"a"), os.close(file), os.read(reader, 9), os.read(reader, 9)


@case
def closed_pipe():
    reader, _ = os.pipe()
    os.close(reader)
    yield tried(os.read, reader, 1), tried(os.close, reader), events(reader)
    yield tried(select.select, [reader], [], [], 0)


@case
def named_pipe():
    os.mkfifo("pipe")
    reader = os.open("pipe", os.O_RDONLY | os.O_NONBLOCK)
    writer = os.open("pipe", os.O_WRONLY)
    os.set_blocking(reader, True)
    later(os.write, writer, b"a")
    yield os.read(reader, 1)


@case
def select_waits():
    reader, writer = os.pipe()
    yield select.select([reader], [], [reader], MOMENT_S), select.select([], [], [], 0)
    later(os.write, writer, b"a")
    yield select.select([reader], [], []) == ([reader], [], [])
    yield select.select([reader], [writer], [writer]) == ([reader], [writer], [])


@case
def poll_waits():
    (reader, writer), poll = os.pipe(), select.poll()
    poll.register(reader, select.POLLIN)
    yield _ready(poll, 20)
    later(os.close, writer)
    yield _ready(poll, None)


@case
def regular_file_is_always_ready():
    file = opened()
    yield events(file), select.select([file], [file], [], 0) == ([file], [file], [])
    yield tried(select.epoll().register, file)


@case
def epoll_by_level():
    poll, reader, writer = _watched(EPOLLIN)
    yield _ready(poll, MOMENT_S)
    later(os.write, writer, b"ab")
    yield _ready(poll, -1), os.read(reader, 1), _ready(poll), os.read(reader, 1), _ready(poll)


@case
def epoll_by_edge():
    poll, reader, writer = _watched(EPOLLIN | EPOLLET)
    os.write(writer, b"ab")
    yield _ready(poll), _ready(poll), os.read(reader, 1), _ready(poll)
    poll.modify(reader, EPOLLIN | EPOLLET)
    yield _ready(poll), _ready(poll)


@case
def epoll_once():
    poll, reader, writer = _watched(EPOLLIN | EPOLLONESHOT)
    os.write(writer, b"a")
    yield _ready(poll), _ready(poll), os.close(writer), _ready(poll)
    poll.modify(reader, EPOLLIN | EPOLLONESHOT)
    yield _ready(poll), _ready(poll)


@case
def epoll_tells_the_end_unasked():
    poll, _, writer = _watched(0)
    yield os.write(writer, b"a"), _ready(poll), os.close(writer), _ready(poll)


@case
def epoll_errors():
    poll, reader, writer = _watched(EPOLLIN)
    yield tried(poll.register, reader), tried(poll.modify, writer, EPOLLOUT)
    yield tried(poll.unregister, writer), tried(poll.register, poll), tried(poll.register, 999)
    poll.close()
    yield poll.closed, tried(poll.poll, 0)


@case
def epoll_forgets_with_the_last_number():
    poll, reader, writer = _watched(EPOLLIN)
    twin = os.dup(reader)
    os.write(writer, b"a")
    yield os.close(reader), _ready(poll), os.close(twin), _ready(poll)


@case
def epoll_takes_turns():
    pairs = [socket.socketpair() for _ in range(3)]
    with select.epoll() as poll:
        for near, _ in pairs:
            poll.register(near, EPOLLOUT)
        yield len({poll.poll(0, 1)[0][0] for _ in pairs})


@case
def epoll_sees_what_is_added_meanwhile():
    poll, _, writer = _watched(EPOLLIN)
    later(poll.register, writer, EPOLLOUT)
    yield _ready(poll, LONG_S)


@case
def epoll_within_epoll():
    inner, reader, writer = _watched(EPOLLIN)
    outer = select.epoll()
    outer.register(inner, EPOLLIN | EPOLLET)
    for _ in range(2):
        os.write(writer, b"a")
        yield _ready(outer), events(inner), os.read(reader, 1), events(inner)


@case
def epolls_in_a_circle():
    one, other = select.epoll(), select.epoll()
    one.register(other, EPOLLIN)
    yield error_of(other.register, one, EPOLLIN)


@case
def eventfd_counts():
    file = os.eventfd(2, os.EFD_NONBLOCK)
    os.eventfd_write(file, 3)
    yield events(file), os.eventfd_read(file), events(file), tried(os.eventfd_read, file)


@case
def eventfd_wakes():
    file = os.eventfd(0, os.EFD_SEMAPHORE)
    later(os.eventfd_write, file, 2)
    yield select.select([file], [], [], LONG_S)[0] == [file]
    yield os.eventfd_read(file), os.eventfd_read(file), events(file)


@case
def eventfd_blocks():
    file = os.eventfd(0)
    later(os.eventfd_write, file, 2)
    yield os.eventfd_read(file)


@case
def two_numbers_of_one_pipe_are_watched():
    poll, reader, writer = _watched(EPOLLIN)
    poll.register(os.dup(reader), EPOLLIN)
    yield poll.poll(0), os.write(writer, b"a"), len(poll.poll(0))
