"""The clocks and the randomness of the process, in the memory of the preloaded `guest.c`."""

import ctypes
import os


class _Facts(ctypes.Structure):
    _fields_ = (
        ("mono_ns", ctypes.c_int64),
        ("wall_ns", ctypes.c_int64),
        ("random", ctypes.c_uint64),
        ("kernel", ctypes.c_int64),
        ("asks", ctypes.c_int64),
        ("data", ctypes.c_char * 256),
        ("tells", ctypes.c_int64),
        ("operate", ctypes.c_void_p),
    )
    mono_ns: int
    """The monotonic clock."""
    wall_ns: int
    """The wall clock."""
    random: int
    """The state of the random generator."""
    kernel: int
    """The file by which the process talks to labrys."""
    asks: int
    """Whether labrys decides about each operation on the data, because the disk is faulty."""
    data: bytes
    """The folder of the data."""
    tells: int
    """Whether labrys has to know of each write, because a flush has failed."""
    operate: int
    """The address of the function that asks labrys; see `_disk`."""


library = ctypes.PyDLL(os.environ["LD_PRELOAD"])
facts = _Facts.in_dll(library, "labrys_sim")
