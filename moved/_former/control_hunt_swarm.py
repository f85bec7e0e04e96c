"""What `labrys.control.hunt.swarm` had."""

from labrys.control.hunt._strategies.subject import Subject
from labrys.control.nemesis.network.answers import Answers
from labrys.control.spec.spec import Spec


def has_answers(spec: Spec) -> bool:
    """Whether a hunt that may choose its faults also loses responses."""
    return Answers.kind in Subject(spec, ()).kinds()
