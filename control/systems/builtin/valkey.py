"""Valkey with Sentinel: the same cluster as that of Redis, from which Valkey was forked
(docs/databases.md)."""

from labrys.control.systems.builtin.redis import Redis
from labrys.control.systems.install.packaged import SHARES_FILES


class Valkey(Redis):
    """A Valkey cluster, monitored by Sentinel."""

    program = "valkey-server"
    packages = ()
    conda_package = "valkey-server"
    usual_release = "9.1.0"
    only_env = SHARES_FILES
    _is_simulated_too = True
    version_field = "valkey_version"  # `redis_version` is the last one that it is compatible with
    crash_logs = (r"=== VALKEY BUG REPORT START",)
