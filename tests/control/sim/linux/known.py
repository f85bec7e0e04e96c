"""The cases in which a guest does not show what Linux shows, for each run of `compare.py`.

The test fails if a case is missing here, or is no longer as it stands here. Each difference is a
limit in `docs/simulation.md`.
"""

REFUSED = {
    "python": {
        "urgent data": ["connections.urgent_data", "connections.urgent_data@remote"],
        "a pair of sockets for datagrams": ["datagrams.unix_pair_keeps_borders"],
        "a socket of the file system": [
            "datagrams.unix_abstract_name",
            "datagrams.unix_datagrams_by_name",
            "datagrams.unix_listener",
            "datagrams.unix_listener_by_another_path",
            "datagrams.unix_name_outlives_its_listener",
        ],
        "ancillary data": ["datagrams.unix_passes_a_file"],
        "the number of another file": ["polling.pipe_takes_the_number_of_a_file"],
        "waits for a real file": [
            "polling.closed_pipe",
            "polling.epoll_errors",
            "polling.epoll_within_epoll",
            "polling.epolls_in_a_circle",
            "polling.regular_file_is_always_ready",
        ],
        "a named pipe or an eventfd": [
            "polling.eventfd_blocks",
            "polling.eventfd_counts",
            "polling.eventfd_wakes",
            "polling.named_pipe",
        ],
        "a timer that sends signals": ["processes.timer_sends_signals"],
        "starts another program": [
            "processes.child_by_fork",
            "processes.child_is_ended",
            "processes.shell_with_a_pipeline",
        ],
    },
    "cpython": {
        "sendto with flags": ["connections.urgent_data", "connections.urgent_data@remote"],
        "setsockopt with level and option": [
            "connections.least_size_for_readiness",
            "connections.least_size_for_readiness@remote",
            "sockets.unknown_option",
        ],
    },
    "c": {
        "pwritev2 with flags": ["files.one_write_appends"],
        "io_uring_setup": ["machine.io_uring_rejects_nonsense"],
        "stops a process": ["signals.process_is_stopped_and_continued"],
        "recvmmsg": ["sockets.several_datagrams_at_once"],
        "setitimer": ["timers.use_of_the_cpu_sends_a_signal"],
    },
}
"""By words of the message with which labrys refuses them."""

_IN_BOTH_GUESTS = {
    "A closed connection does not keep its port (TIME_WAIT).": {
        "sockets.restart_without_reuse_of_the_address": "(b'', None, None)",
    },
    "The backlog of a listener never fills.": {
        "sockets.full_backlog_lets_clients_wait": "('OUT', 'OUT')",
    },
}

DIFFERENT = {
    "python": {
        **_IN_BOTH_GUESTS,
        "SO_RCVLOWAT has no effect.": {
            "connections.least_size_for_readiness": "'IN+OUT'",
            "connections.least_size_for_readiness@remote": "'IN+OUT'",
        },
        "Unknown options of sockets are accepted.": {
            "sockets.unknown_option": "(None, 1)",
            "sockets.wrong_options": "None",
            "datagrams.unix_peer_has_a_pid": "(False, True)",
        },
        "Folders have the times of the host.": {
            "files.new_file_and_its_folder_have_the_time_of_day": "[True, False]",
        },
        "No other program can start, so nothing is inheritable.": {
            "polling.flags_of_a_pipe": "(False, False)",
        },
        "epoll watches a number, not the open file behind it.": {
            "polling.epoll_forgets_with_the_last_number": "(None, [], None, [])",
        },
        "A handler runs in the thread that sent the signal.": {
            "processes.handler_interrupts_a_sleep": "'slept'",
        },
        "Ids of threads are unrelated to that of the process.": {
            "threads.main_thread_has_the_id_of_the_process": "False",
        },
        "Clocks of the CPU, and unknown ones, show the monotonic time.": {
            "threads.sleep_takes_no_cpu": "False",
            "threads.unknown_clock": "('ok', 'EINVAL')",
        },
    },
    "cpython": {
        **_IN_BOTH_GUESTS,
        "The kernel is a Linux without IPv6.": {
            "sockets.ipv6_beside_ipv4": "'EAFNOSUPPORT'",
            "sockets.ipv6_loopback": "!raises EAFNOSUPPORT",
            "sockets.ipv6_listener_takes_ipv4": "!raises ValueError",
        },
    },
    "c": {
        "A futex that is not marked private is shared by its address, so a wake may be spurious.": {
            "threads.private_futex_stays_in_its_process": "1 | 0",
        },
    },
}
"""By the reason: each case with what it sees instead."""
