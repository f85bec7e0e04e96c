"""A single etcd server, with the start command and the client that labrys has for etcd."""

from labrys.control.systems.builtin import etcd


class EtcdAlone(etcd.Etcd):
    only_nodes = 1
