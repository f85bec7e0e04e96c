"""A guest that only takes notes."""

from labrys.control.sim.kernel.sockets import Sockets


class Node:
    """Machine and guest in one; it has TCP and UDP on port 80."""

    is_alive = has_interface = True

    def __init__(self, name, network):
        self.name = self.host = name
        self.events = []
        self.sockets = Sockets(self, self, network)
        self.sockets.listen(1, 80)
        self.sockets.take(3, 80)

    def add_event(self, *event):
        self.events.append(event)

    def received(self):
        return [event[2] for event in self.events if event[0] == "received"]
