"""Challenge 1. The flaw `cuts`: it has room for only 13 characters."""

from lines import FLAW, Node

node = Node()


@node.on
def echo(src, body):
    return {"echo": body["echo"][: 13 if FLAW == "cuts" else None]}


node.run()
