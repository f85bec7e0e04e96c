<?xml version='1.0' encoding='utf-8'?>
<testsuite name="hunted" tests="9" failures="1" errors="0" skipped="0" time="2.254" timestamp="2027-01-03T02:10:35.393000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name hunted --env sim --nodes 1 --system ./shelf.py --system-option habit=forgets --option ops_per_key=40 --option threads_per_key=8 --faults '{kill: {weight: 4}}' --fault-timing application --fault-rounds 4 --time-limit 900 --rate 20 --concurrency 8 --seed 1" />
    <property name="environment" value="sim" />
    <property name="workload" value="register" />
  </properties>
  <testcase classname="hunted" name="linearizable">
    <failure type="invalid" message="Lost write: 17 for k0, acknowledged by n1 at 0.978 s, is missing from all later reads: n1 answered null at 2.000 s. The next fault: kill n1 (right after n1 acknowledged one write) at 0.978 s.">6 of 9 keys not linearizable ("k1", "k2", "k3", "k5", "k6", ...); 100 operations
Lost write: 17 for k0, acknowledged by n1 at 0.978 s, is missing from all later reads: n1 answered null at 2.000 s. The next fault: kill n1 (right after n1 acknowledged one write) at 0.978 s.
key "k0" is not linearizable. After 22 operations the state is 17. The next one is impossible:
  op 91, process 1: read() returned null at 2.000 s: the register holds 17
These 2 operations contradict each other, whatever happened before op 68:
  op 68, process 0: write(17) at 0.978 s
  op 91, process 1: read() returned null at 2.000 s
Lost write: "zé€語🙂" for k6, acknowledged by n1 at 0.973 s, is missing from all later reads: n1 answered null at 2.009 s. The next fault: kill n1 (right after n1 acknowledged one write) at 0.978 s.
key "k6" is not linearizable. After 1 operation the state is "zé€語🙂". None of these can come next:
  op 120, process 1: read() returned null at 2.009 s: the register holds "zé€語🙂"
  op 122, process 2: read() returned null at 2.010 s: the register holds "zé€語🙂"
  op 130, process 3: read() returned null at 2.010 s: the register holds "zé€語🙂"
  op 124, process 5: read() returned null at 2.010 s: the register holds "zé€語🙂"
  op 128, process 4: read() returned null at 2.010 s: the register holds "zé€語🙂"
  op 126, process 6: read() returned null at 2.010 s: the register holds "zé€語🙂"
  op 132, process 7: read() returned null at 2.010 s: the register holds "zé€語🙂"
  op 134, process 0: read() returned null at 2.010 s: the register holds "zé€語🙂"
These 2 operations contradict each other:
  op 54, process 0: write("zé€語🙂") at 0.973 s
  op 120, process 1: read() returned null at 2.009 s
Lost write: 6 for k5, acknowledged by n1 at 0.970 s, is missing from all later reads: n1 answered null at 2.015 s. The next fault: kill n1 (right after n1 acknowledged one write) at 0.978 s.
key "k5" is not linearizable. After 1 operation the state is 6. The next one is impossible:
  op 157, process 4: read() returned null at 2.015 s: the register holds 6
These 2 operations contradict each other:
  op 41, process 1: write(6) at 0.970 s
  op 157, process 4: read() returned null at 2.015 s
Lost write: 4 for k3, acknowledged by n1 at 0.965 s, is missing from all later reads: n1 answered null at 2.015 s. The next fault: kill n1 (right after n1 acknowledged one write) at 0.978 s.
key "k3" is not linearizable. After 1 operation the state is 4. The next one is impossible:
  op 155, process 5: read() returned null at 2.015 s: the register holds 4
These 2 operations contradict each other:
  op 19, process 1: write(4) at 0.965 s
  op 155, process 5: read() returned null at 2.015 s
Lost write: 0 for k2, acknowledged by n1 at 0.818 s, is missing from all later reads: n1 answered null at 2.016 s. The next fault: kill n1 (right after n1 acknowledged one write) at 0.978 s.
key "k2" is not linearizable. After 1 operation the state is 0. The next one is impossible:
  op 159, process 6: read() returned null at 2.016 s: the register holds 0
These 2 operations contradict each other:
  op 15, process 0: write(0) at 0.818 s
  op 159, process 6: read() returned null at 2.016 s
Lost write: "x0000x0001x0002x0003x0004x0005x0006x0007x0008x0009x0010x00… for k1, acknowledged by n1 at 0.736 s, is missing from all later reads: n1 answered null at 2.015 s. The next fault: kill n1 (right after n1 acknowledged one write) at 0.978 s.
key "k1" is not linearizable. After 1 operation the state is "x0000x0001x0002x0003x0004x0005…(5,000 characters)…x0994x0995x0996x0997x0998x0999". The next one is impossible:
  op 162, process 7: read() returned null at 2.015 s: the register holds "x0000x0001x0002x0003x0004x0005…(5,000 characters)…x0994x0995x0996x0997x0998x0999"
These 2 operations contradict each other:
  op 13, process 7: write("x0000x0001x0002x0003x0004x0005…(5,000 characters)…x0994x0995x0996x0997x0998x0999") at 0.736 s
  op 162, process 7: read() returned null at 2.015 s</failure>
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
