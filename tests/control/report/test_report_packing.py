"""What the page carries is what was computed, however odd, and small."""

from pathlib import Path
from typing import Any

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.control.report.report_runs import make_run

from labrys.checkers.op import Op, OpType
from labrys.control.report.data.build import report_data
from labrys.control.report.packing import pack, unpack
from labrys.control.report.page import render_page
from labrys.control.store.run_files import RunFiles, read_run

texts = st.text('a"[],→0 ', max_size=4)
values = st.one_of(
    st.none(),
    st.integers(-(2**70), 2**70),
    texts,
    st.lists(st.one_of(st.integers(0, 9), texts, st.none()), max_size=3),
)
# In no sound order: what is looked at may be damaged.
events = st.lists(
    st.builds(
        Op,
        type=st.sampled_from(list(OpType)),
        process=st.integers(0, 2**33),
        f=st.sampled_from(["read", "write", "cas", "enqueue", "\n", ""]),
        value=values,
        key=st.one_of(st.none(), texts),
        node=st.sampled_from([None, "n1", "n2"]),
        time=st.integers(0, 2**60),
        index=st.integers(0, 2**40),
        error=st.one_of(st.none(), texts),
    ),
    max_size=20,
)


@given(ops=events, concurrency=st.one_of(st.none(), st.integers(1, 40)))
def test_nothing_is_lost_on_the_way(ops: list[Op], concurrency: int | None) -> None:
    spec: dict[str, Any] = {} if concurrency is None else {"concurrency": concurrency}
    data = report_data(RunFiles(path=Path("run"), ops=tuple(ops), spec=spec))
    assert unpack(pack(data)) == msgspec.json.decode(msgspec.json.encode(data))


def test_labels_that_follow_from_the_values_are_not_sent(tmp_path: Path) -> None:
    data = report_data(read_run(make_run(tmp_path / "run", operation_count=300)))
    assert len(pack(data)) < len(pack(msgspec.structs.replace(data, ops=_shouted(data.ops)))) - 500


def _shouted(ops: Any) -> Any:
    return msgspec.structs.replace(ops, label=[f"{label}!" for label in ops.label])


@pytest.mark.nightly
def test_a_hundred_thousand_operations_fit_into_a_megabyte_and_a_half(tmp_path: Path) -> None:
    data = report_data(read_run(make_run(tmp_path / "run", operation_count=99_990)))
    assert len(data.ops.index) == 99_995
    page = render_page(data, "")
    assert len(page.encode()) < 1_500_000


def test_the_shell_of_the_page_is_small(tmp_path: Path) -> None:
    page = render_page(report_data(read_run(tmp_path)), "")
    assert len(page.encode()) < 150_000
