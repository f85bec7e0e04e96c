"""The workloads that only etcd has."""

from typing import Final

from labrys.control.systems.builtin.etcd_revisions.client import NAME, Revisions
from labrys.control.systems.builtin.etcd_revisions.model import Folder
from labrys.workloads.workload import Workload

WORKLOADS: Final = (Workload.of(Revisions, model=Folder, name=NAME),)
