"""The cases in which a guest does not show what Linux shows, for each run of `compare.py`.

The test fails if a case is missing here, or is no longer as it stands here. Each difference is a
limit in `docs/simulation.md`.
"""

REFUSED = {
    "python": {
        "urgent data": ["connections.urgent_data", "connections.urgent_data@remote"],
        "a datagram socket pair": ["datagrams.unix_pair_keeps_borders"],
        "a Unix domain socket": [
            "datagrams.unix_abstract_name",
            "datagrams.unix_datagrams_by_name",
            "datagrams.unix_full_backlog",
            "datagrams.unix_listener",
            "datagrams.unix_listener_by_another_path",
            "datagrams.unix_name_outlives_its_listener",
        ],
        "ancillary data": ["datagrams.unix_passes_a_file"],
        "the socket option": [
            "connections.least_size_for_readiness",
            "connections.least_size_for_readiness@remote",
            "connections.least_size_for_a_read",
            "connections.least_size_for_a_read@remote",
            "datagrams.unix_peer_has_a_pid",
            "sockets.unknown_option",
        ],
        "while a duplicate is open": ["polling.epoll_forgets_with_the_last_number"],
        "a signal to its main thread": [
            "processes.handler_interrupts_a_sleep",
            "processes.signal_wakes_a_loop",
        ],
        "one buffered file": ["servers.two_threads_read_one_file_object"],
        "bypasses the simulation": ["servers.sqlite_waits_for_a_lock"],
        "the descriptor of another file": ["polling.pipe_takes_the_number_of_a_file"],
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
        "setsockopt with level and option": ["sockets.unknown_option"],
    },
    "c": {
        "pwritev2 with flags": ["files.one_write_appends"],
        "io_uring_setup": ["machine.io_uring_rejects_nonsense"],
        "stops a process": ["signals.process_is_stopped_and_continued"],
        "setitimer": ["timers.use_of_the_cpu_sends_a_signal"],
    },
}
"""By words of the message with which labrys refuses them."""

DIFFERENT = {
    "python": {},
    "cpython": {},
    "c": {},
}
"""By the reason: each case with what it sees instead."""
