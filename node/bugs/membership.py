"""Faults in how members come and go, and who counts meanwhile."""

import random
from collections.abc import Collection, Mapping

import msgspec

from labrys.node.bugs.unchecked import UncheckedRaft
from labrys.node.bugs.variant import variant
from labrys.node.raft.config import Config
from labrys.node.raft.configuration import Configuration
from labrys.node.raft.effects import Restored
from labrys.node.raft.leadership import Leadership
from labrys.node.raft.messages import NodeId


class _ChangesAtOnce(Leadership):
    def _enter(self, configuration: Configuration) -> None:
        if configuration.target:
            configuration = msgspec.structs.replace(
                configuration, voters=configuration.target, target=(), learners=()
            )
        super()._enter(configuration)


class ChangeAtOnce(UncheckedRaft):
    """Replaces several members in a single step.

    A majority of the old members may not overlap with a majority of the new ones.

    Seen in: a general class of bugs, which joint consensus prevents (chapter 4 of the Raft
    dissertation).
    Seen by: raft (configuration safety)
    """

    leadership_type = _ChangesAtOnce


class _CountsEverybody(Configuration, frozen=True):
    def has_quorum(self, supporters: Collection[NodeId]) -> bool:
        return 2 * sum(n in supporters for n in self.members) > len(self.members)

    def agreed(self, values: Mapping[NodeId, int]) -> int:
        reached = sorted((values.get(node, 0) for node in self.members), reverse=True)
        return reached[len(reached) // 2]


class CountLearners(UncheckedRaft):
    """Counts learners, old members and new members together in a single majority.

    Seen in: a general class of bugs; it violates sections 4.2.1 and 4.3 of the Raft dissertation.
    Seen by: raft (durability, election safety)
    """

    @property
    def configuration(self) -> Configuration:
        return _CountsEverybody(**msgspec.structs.asdict(super().configuration))


class OldMembersIgnored(UncheckedRaft):
    """Needs only a majority of the new members while a membership change is in progress.

    Seen in: a general class of bugs; it violates section 4.3 of the Raft dissertation.
    Seen by: raft (durability, election safety)
    """

    @property
    def configuration(self) -> Configuration:
        return msgspec.structs.replace(super().configuration, outgoing=())


class NextStepTooEarly(UncheckedRaft):
    """Begins the next step of a membership change before the last one is committed.

    Seen in: a class of bugs; Ongaro's 2015 correction for single-member changes concerns two
    overlapping changes from the same configuration.
    Seen by: raft (configuration safety)
    """

    @property
    def is_configuration_committed(self) -> bool:
        return True


class RejoinAsVoter(UncheckedRaft):
    """Votes and acknowledges right after losing its data, as if it had never voted before.

    Seen in: RethinkDB 2.2.3, whose reconfiguration let nodes lose their state; etcd #6982 warns of
    it.
    Seen by: raft (durability, leader completeness)
    """

    def __init__(self, config: Config, restored: Restored, rng: random.Random, now_ms: int) -> None:
        state = msgspec.structs.replace(restored.hard_state, is_observer=False)
        restored = msgspec.structs.replace(restored, hard_state=state)
        super().__init__(config, restored, rng, now_ms)


BUGS = {
    "change-at-once": variant("members change in one step, without joint consensus", ChangeAtOnce),
    "count-learners": variant("learners are counted towards majorities", CountLearners),
    "old-members-ignored": variant(
        "a membership change commits without a majority of the old members", OldMembersIgnored
    ),
    "next-step-too-early": variant(
        "a membership change starts its next step before the previous one is committed",
        NextStepTooEarly,
    ),
    "rejoin-as-voter": variant(
        "a node that lost its data votes before it has caught up", RejoinAsVoter
    ),
}
