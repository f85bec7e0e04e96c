"""Notices that the other side has closed a connection which is kept between requests."""

import select
import socket


def has_news(idle: socket.socket) -> bool:
    """Whether a socket on which no response is awaited has something to read, such as its end."""
    waiting = select.poll()
    waiting.register(idle, select.POLLIN)
    return bool(waiting.poll(0))
