"""The store of `labrys new mydb` with versions, since raftkv has none for the fault `upgrade`."""

import mydb


class Versions(mydb.MyDb):
    option_defaults = mydb.MyDb.option_defaults | {"version": "old"}

    def install(self, node):
        super().install(node)
        self.upload(node, {"version": self.options["version"].encode()})

    def running_version(self, node):
        return self.run(node, f"cat {self.home(node)}/version")
