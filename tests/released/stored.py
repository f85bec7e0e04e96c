"""What each release stored: `archives/COMMIT.tar.gz` is unpacked into `STORED / COMMIT`.

Each process unpacks the archives once, into a folder of its own, when it imports this module. A
test that writes there must work on a copy.
"""

import atexit
import shutil
import tarfile
import tempfile
from pathlib import Path

STORED = Path(tempfile.mkdtemp(prefix="labrys-stored-")).resolve()
atexit.register(shutil.rmtree, STORED)

for _archive in Path(__file__).with_name("archives").glob("*.tar.gz"):
    with tarfile.open(_archive) as _tar:
        _tar.extraction_filter = getattr(tarfile, "data_filter", None)  # from Python 3.11.4
        _tar.extractall(STORED / _archive.name.removesuffix(".tar.gz"))
