"""The program's own line in what the runtimes of five languages print when they crash."""

import pytest

from labrys.checkers.logs.own_line import own_line, report_in

PYTHON = """\
Traceback (most recent call last):
  File "/venv/bin/store", line 8, in <module>
    sys.exit(main())
  File "{}/store.py", line 26, in load
    return json.load(file)
           ^^^^^^^^^^^^^^^
  File "/usr/lib/python3.11/json/decoder.py", line 355, in raw_decode
    raise JSONDecodeError("Expecting value", s, err.value) from None
json.decoder.JSONDecodeError: Expecting value"""
FAULTHANDLER = """\
Fatal Python error: Segmentation fault

Thread 0x00007f32edbc26c0 (most recent call first):
  File "/app/other.py", line 9 in run

Current thread 0x00007f32eea33b80 (most recent call first):
  File "/usr/lib/python3.11/ctypes/__init__.py", line 519 in string_at
  File "/app/store.py", line 4 in peek"""
GO = """\
{}

goroutine 1 [{}]:
internal/sync.(*Mutex).Lock(...)
\t/usr/local/go/src/internal/sync/mutex.go:70
strings.Repeat({{0x4b07ab?, 0x49cee0?}}, 0x1)
\t/usr/local/go/src/strings/strings.go:624 +0x585
{}(0xc000010000)
\t{}:4 +0x35
main.main()
\t/app/main.go:9 +0x1d"""
RUST = """\
thread 'main' (15005) panicked at /rustc/5980/library/alloc/src/raw_vec/mod.rs:28:5:
capacity overflow
"""
RUST_STACK = """\
stack backtrace:
   0: core::panicking::panic_fmt
             at /rustc/5980/library/core/src/panicking.rs:80:14
   1: bytes::BytesMut::reserve
             at /home/u/.cargo/registry/src/index/bytes-1.6.0/src/bytes_mut.rs:592:9
   2: store::grow
             at ./src/main.rs:7:33"""
JAVA = """\
Exception in thread "main" java.lang.NumberFormatException: For input string: ""
\tat java.base/java.lang.Integer.parseInt(Integer.java:678)
\tat db.Store.parse(Store.java:12)"""
JVM = """\
#  SIGSEGV (0xb) at pc=0x00007f2b6fcd2f94, pid=15242, tid=15245
#
# Problematic frame:
# C  [libstore.so+0x1f94]  put+0x124"""
SANITIZER = """\
==15034==ERROR: AddressSanitizer: heap-use-after-free on address 0x602000000010
READ of size 2 at 0x602000000010 thread T0
    #0 0x7f11ef64a730 in __interceptor_strlen ../../src/libsanitizer/common_interceptors.inc:389
    #1 0x55f6c88a1190 in Store::length(char const*) const /app/store.cc:3:10
    #2 0x55f6c88a10b0 in _start (/app/store+0x10b0)

freed by thread T0 here:
    #0 0x55f6c88a11bb in main /app/main.cc:4"""
OWN = "The program's own line: "
LIBRARY = "The innermost line outside the standard library: "


@pytest.mark.parametrize(
    ("log", "said"),
    [
        (PYTHON.format("/app"), f"{OWN}/app/store.py:26 in load: return json.load(file)"),
        (PYTHON.format("/venv/lib/python3.11/site-packages"), f"{LIBRARY}/venv/lib/python3.11/s"),
        (FAULTHANDLER, f"{OWN}/app/store.py:4 in peek"),
        (GO.format("panic: no", "running", "main.(*store).pad", "/app/a.go"), f"{OWN}/app/a.go:4"),
        (GO.format("fatal error: no", "semacquire", "main.pad", "/app/a.go"), f"{OWN}/app/a.go:4"),
        (GO.format("panic: no", "running", "go.db.io/x.Pad", "/src/go/a.go"), f"{OWN}/src/go/a.go"),
        (GO.format("panic: no", "running", "index.Pad", "/app/a.go"), f"{OWN}/app/a.go:4"),
        (GO.format("panic: no", "running", "x.io/y.Pad", "x.io/y@v1.2.0/a.go"), f"{OWN}/app/main"),
        (RUST + RUST_STACK, f"{OWN}src/main.rs:7 in store::grow"),
        (RUST, "The stack trace has no frame in the program's own code; RUST_BACKTRACE=1"),
        (JAVA, f"{OWN}Store.java:12 in db.Store.parse"),
        (JVM, f"{LIBRARY}[libstore.so+0x1f94] put+0x124"),
        (SANITIZER, f"{OWN}/app/store.cc:3 in Store::length"),
    ],
    ids=range(13),
)
def test_the_line_is_the_innermost_of_the_program(log, said):
    assert own_line(log.splitlines()).title.startswith(said)


def test_the_stack_of_a_later_process_is_not_taken():
    log = ["Segmentation fault", "labrys: starts the process", *SANITIZER.splitlines()]
    assert own_line(report_in(log, 1)) is None
    assert own_line(report_in(log, 3)) is not None


def test_a_module_of_the_simulation_is_not_the_program():
    report = [
        "Traceback (most recent call last):",
        '  File "/labrys/n1/store.py", line 7, in load',
        '  File "/src/labrys/control/sim/programs/guest/descriptors.py", line 175, in __call__',
        "FileNotFoundError: no such file",
    ]
    assert "store.py:7" in str(own_line(report))
