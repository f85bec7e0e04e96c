"""What `labrys.control.report.text` had."""

from labrys.control.spec.spec import Spec

USUAL_SYSTEM = Spec().system
