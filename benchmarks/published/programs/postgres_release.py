"""A release of PostgreSQL, with the start command and the client that labrys has for PostgreSQL."""

from typing import ClassVar

from labrys.control.systems.builtin import postgres


class PostgresRelease(postgres.Postgres):
    conda_package = "postgresql"
    option_defaults: ClassVar = {**postgres.Postgres.option_defaults, "version": "13.2"}
