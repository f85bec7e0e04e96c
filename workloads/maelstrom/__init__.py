"""Maelstrom's workloads: our generators and checkers, with clients that send JSON bodies.

All need the operation `request`; see `_envelope.Messenger`. Their names begin with `maelstrom-`.

    workload                          options
    echo, unique-ids                  none
    lin-kv                            ops_per_key, threads_per_key
    broadcast                         topology, and those of g-set
    g-set                             stable_median_ms, stable_max_ms, converge_s
    g-counter, pn-counter             converge_s
    txn-list-append, txn-rw-register  level, keys, micros, updates_per_key
    kafka                             keys, updates_per_key

`topology` is grid, line, total, tree, tree2, tree3 or tree4. The threshold for availability is no
option, but the field `availability` of a spec: `total`, or a fraction.
"""
