"""Two processes move money between accounts in one SQLite file."""

import math
import sqlite3

from labrys.system import ProcessSystem, creates, invariant, operation, other_key


class Bank(ProcessSystem):
    processes = 2
    keeps_data_s = math.inf
    option_defaults = {"style": "careless"}

    def data_dir(self, node):
        return f"{self.home(node)}/data"

    def client(self, node, access):
        return Accounts(f"{self.data_dir(node)}/bank.db", self.options["style"])


class Accounts:
    def __init__(self, path, style):
        begin = None if style == "careless" else "IMMEDIATE"  # None commits each statement
        self.db = sqlite3.connect(path, timeout=1, isolation_level=begin)
        self.db.execute("PRAGMA synchronous = EXTRA")  # or a power failure can undo a commit
        self.db.execute("CREATE TABLE IF NOT EXISTS accounts (name PRIMARY KEY, balance)")

    @creates
    def open_account(self, key):
        with self.db:
            self.db.execute("INSERT INTO accounts VALUES (?, 0)", [key])

    @operation(to=other_key())
    def transfer(self, key, to):
        with self.db:
            self.db.execute("UPDATE accounts SET balance = balance - 1 WHERE name = ?", [key])
            self.db.execute("UPDATE accounts SET balance = balance + 1 WHERE name = ?", [to])

    @invariant
    def no_money_is_lost(self):
        assert self.db.execute("SELECT total(balance) FROM accounts").fetchone() == (0,)
