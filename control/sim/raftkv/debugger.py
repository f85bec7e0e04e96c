"""pdb on the nodes of raftkv, which run in labrys itself."""

import pdb
import sys
from types import TracebackType

from labrys.control.sim.inspection.debugging import Session
from labrys.node.engine import Engine


class _Debugger(pdb.Pdb):
    def __init__(self, session: Session) -> None:
        super().__init__(nosigint=True)
        self._session = session
        session.left.callback(sys.settrace, sys.gettrace())
        self.reset()
        self.botframe = sys._getframe()  # without one, `continue` stops at each line

    def set_quit(self) -> None:
        """End the replay in order: an exception would look like a crash of the node."""
        self._session.stop()
        self.clear_all_breaks()
        self.set_continue()


def debug(engine: Engine, violation: TracebackType | None, session: Session) -> None:
    """Let the user look at an engine, or at the calls that have broken an invariant."""
    debugger = _Debugger(session)
    if violation is None:
        debugger.message(
            "the variables `raft` and `engine` hold the node's state; try `p raft.commit`, or "
            "`break raft.step` and then `continue`"
        )
        # No call is under way, and `break` knows only the globals of a frame.
        names = {"engine": engine, "raft": engine.raft, "sys": sys}
        frame = eval(compile("sys._getframe()", f"<{engine.raft.id}>", "eval"), names)
        debugger.interaction(frame, None)
    else:
        debugger.interaction(None, violation)
    sys.settrace(debugger.trace_dispatch)


def debug_next_call(session: Session) -> None:
    """Let the user follow the next function that is called: a node opens its storage."""
    sys.settrace(_Debugger(session).trace_dispatch)
