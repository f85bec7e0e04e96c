<?xml version='1.0' encoding='utf-8'?>
<testsuite name="hunted" tests="9" failures="1" errors="0" skipped="0" time="6.884" timestamp="2027-01-05T13:17:39.046000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name hunted --env sim --nodes 1 --system ./tidy.py --system-option habit=forgets --option ops_per_key=40 --option threads_per_key=8 --faults '{sweep: {weight: 12, optional: true, read_only: true}, kill: {}}' --fault-timing application --fault-rounds 13 --time-limit 900 --rate 20 --concurrency 8 --patient-timeout 15 --seed 1" />
    <property name="environment" value="sim" />
    <property name="workload" value="register" />
  </properties>
  <testcase classname="hunted" name="linearizable">
    <failure type="invalid" message="Lost write: 13 for k10, acknowledged by n1 at 6.169 s, is missing from all later reads: n1 answered null at 6.566 s. The next fault: sweep n1 at 6.169 s; the last of 2 until then: kill n1 at 6.220 s.">21 of 24 keys not linearizable ("k1", "k2", "k3", "k5", "k6", ...); 212 operations
Lost write: 13 for k10, acknowledged by n1 at 6.169 s, is missing from all later reads: n1 answered null at 6.566 s. The next fault: sweep n1 at 6.169 s; the last of 2 until then: kill n1 at 6.220 s.
key "k10" is not linearizable. After 17 operations the state is 13. The next one is impossible:
  op 207, process 4: read() returned null at 6.566 s: the register holds 13
These 2 operations contradict each other, whatever happened before op 192:
  op 192, process 2: write(13) at 6.169 s
  op 207, process 4: read() returned null at 6.566 s
Lost write: 0 for k21, acknowledged by n1 at 6.169 s, is missing from all later reads: n1 answered null at 6.577 s. The next fault: sweep n1 at 6.169 s; the last of 2 until then: kill n1 at 6.220 s.
key "k21" is not linearizable. After 2 operations the state is 0. None of these can come next:
  op 242, process 5: read() returned null at 6.577 s: the register holds 0
  op 240, process 7: read() returned null at 6.577 s: the register holds 0
  op 244, process 3: read() returned null at 6.577 s: the register holds 0
  op 248, process 6: read() returned null at 6.577 s: the register holds 0
  op 246, process 2: read() returned null at 6.577 s: the register holds 0
  op 252, process 1: read() returned null at 6.578 s: the register holds 0
  op 250, process 0: read() returned null at 6.578 s: the register holds 0
  op 238, process 4: read() returned null at 6.578 s: the register holds 0
These 2 operations contradict each other:
  op 191, process 0: write(0) at 6.169 s
  op 242, process 5: read() returned null at 6.577 s
Lost write: 1 for k14, acknowledged by n1 at 6.158 s, is gone: n1 answered null at 6.579 s, and no later read returns it. The next fault: sweep n1 at 6.169 s; the last of 2 until then: kill n1 at 6.220 s.
key "k14" is not linearizable. After 2 operations the state is 1. None of these can come next:
  op 254, process 5: read() returned null at 6.579 s: the register holds 1
  op 256, process 7: read() returned null at 6.580 s: the register holds 1
  op 268, process 4: read() returned null at 6.580 s: the register holds 1
  op 258, process 3: read() returned null at 6.580 s: the register holds 1
  op 262, process 2: read() returned null at 6.580 s: the register holds 1
  op 260, process 6: read() returned null at 6.580 s: the register holds 1
  op 264, process 1: read() returned null at 6.580 s: the register holds 1
  op 266, process 0: read() returned null at 6.581 s: the register holds 1
These 2 operations contradict each other:
  op 167, process 3: read() returned 1 at 6.163 s
  op 254, process 5: read() returned null at 6.579 s
The values that were read had been written by:
  op 149, process 3: write(1) at 6.158 s
Lost write: 21 for k20, acknowledged by n1 at 6.162 s, is missing from all later reads: n1 answered null at 6.582 s. The next fault: sweep n1 at 6.169 s; the last of 2 until then: kill n1 at 6.220 s.
key "k20" is not linearizable. After 1 operation the state is 21. The next one is impossible:
  op 274, process 4: read() returned null at 6.582 s: the register holds 21
These 2 operations contradict each other:
  op 170, process 4: write(21) at 6.162 s
  op 274, process 4: read() returned null at 6.582 s
Lost write: 18 for k17, acknowledged by n1 at 6.160 s, is missing from all later reads: n1 answered null at 6.581 s. The next fault: sweep n1 at 6.169 s; the last of 2 until then: kill n1 at 6.220 s.
key "k17" is not linearizable. After 1 operation the state is 18. The next one is impossible:
  op 270, process 5: read() returned null at 6.581 s: the register holds 18
These 2 operations contradict each other:
  op 155, process 5: write(18) at 6.160 s
  op 270, process 5: read() returned null at 6.581 s
Lost write: 20 for k19, acknowledged by n1 at 6.160 s, is missing from all later reads: n1 answered null at 6.582 s. The next fault: sweep n1 at 6.169 s; the last of 2 until then: kill n1 at 6.220 s.
key "k19" is not linearizable. After 1 operation the state is 20. The next one is impossible:
  op 272, process 7: read() returned null at 6.582 s: the register holds 20
These 2 operations contradict each other:
  op 157, process 2: write(20) at 6.160 s
  op 272, process 7: read() returned null at 6.582 s
Lost write: 19 for k18, acknowledged by n1 at 6.160 s, is missing from all later reads: n1 answered null at 6.583 s. The next fault: sweep n1 at 6.169 s; the last of 2 until then: kill n1 at 6.220 s.
key "k18" is not linearizable. After 1 operation the state is 19. The next one is impossible:
  op 280, process 6: read() returned null at 6.583 s: the register holds 19
These 2 operations contradict each other:
  op 156, process 4: write(19) at 6.160 s
  op 280, process 6: read() returned null at 6.583 s
Lost write: 17 for k16, acknowledged by n1 at 6.160 s, is missing from all later reads: n1 answered null at 6.583 s. The next fault: sweep n1 at 6.169 s; the last of 2 until then: kill n1 at 6.220 s.
key "k16" is not linearizable. After 1 operation the state is 17. The next one is impossible:
  op 282, process 1: read() returned null at 6.583 s: the register holds 17
These 2 operations contradict each other:
  op 154, process 0: write(17) at 6.160 s
  op 282, process 1: read() returned null at 6.583 s
Lost write: 16 for k15, acknowledged by n1 at 6.160 s, is missing from all later reads: n1 answered null at 6.584 s. The next fault: sweep n1 at 6.169 s; the last of 2 until then: kill n1 at 6.220 s.
key "k15" is not linearizable. After 1 operation the state is 16. The next one is impossible:
  op 286, process 0: read() returned null at 6.584 s: the register holds 16
These 2 operations contradict each other:
  op 152, process 1: write(16) at 6.160 s
  op 286, process 0: read() returned null at 6.584 s
Lost write: 1 for k13, acknowledged by n1 at 4.992 s, is missing from all later reads: n1 answered null at 6.582 s. The next fault: sweep n1 at 4.995 s; the last of 3 until then: kill n1 at 6.220 s.
key "k13" is not linearizable. After 1 operation the state is 1. The next one is impossible:
  op 278, process 2: read() returned null at 6.582 s: the register holds 1
These 2 operations contradict each other:
  op 138, process 1: write(1) at 4.992 s
  op 278, process 2: read() returned null at 6.582 s</failure>
  </testcase>
  <testcase classname="hunted" name="stats" />
  <testcase classname="hunted" name="coverage" />
  <testcase classname="hunted" name="availability" />
  <testcase classname="hunted" name="logs" />
  <testcase classname="hunted" name="errors" />
  <testcase classname="hunted" name="perf" />
  <testcase classname="hunted" name="exercise" />
  <testcase classname="hunted" name="evidence" />
</testsuite>
