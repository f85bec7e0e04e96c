"""The link to a remote process reports why that process ended."""

import paramiko
import pytest

from labrys.control.environments.ssh.connection import ChannelLink
from labrys.control.environments.ssh.paramiko_login import _Channel


def test_a_process_that_ends_before_its_input_is_sent_is_quoted():
    channel = paramiko.Channel(0)
    channel.in_stderr_buffer.feed(b"sudo: a password is required\n")
    channel.closed = True
    channel.status_event.set()
    with pytest.raises(OSError, match="sudo: a password is required"):
        ChannelLink(_Channel(channel)).send(b"input\n")
