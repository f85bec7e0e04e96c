<?xml version='1.0' encoding='utf-8'?>
<testsuite name="suite" tests="3" failures="1" errors="0" skipped="0" time="1.990" timestamp="2027-01-03T02:10:15.857Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys suite suite.yaml --seed 1" />
    <property name="shard" value="1/1" />
    <property name="commit" value="9263b5e9be9c358d7e2035a4d6142f8024e651da" />
  </properties>
  <testcase classname="suite" name="register-sim-3" time="0.511">
    <system-out>seed       245844
re-run     labrys test --name register-sim-3 --env sim --nodes 3 --fault-interval 0.5 --time-limit 2 --rate 30 --concurrency 4 --seed 245844
re-check   labrys check results/register-sim-3/20270103T021016Z-245844</system-out>
  </testcase>
  <testcase classname="suite" name="counter-sim-3" time="0.386">
    <system-out>seed       554455
re-run     labrys test --name counter-sim-3 --env sim --nodes 3 --workload counter --fault-interval 0.5 --time-limit 2 --rate 30 --concurrency 4 --seed 554455
re-check   labrys check results/counter-sim-3/20270103T021016Z-554455</system-out>
  </testcase>
  <testcase classname="suite" name="stale" time="0.573">
    <failure type="invalid" message="raft: Broken Raft invariant (reads): n3 answered a read from its state at index 14, but index 15 was committed before the read began (n3, log line 12). This also fails without any fault.">verdict INVALID
  linearizable  valid    all 7 keys linearizable; 14 operations
  stats         UNKNOWN  inconclusive: no read succeeded (1 tried) in the main phase
    hint: the run stopped early because a node violated an invariant; to check only the client history, use --no-invariants
    no read succeeded (1 tried)
  coverage      valid    took effect: partition once
  availability  UNKNOWN  inconclusive: no operation succeeded after the last heal; 78.6% answered, 9 of 9 succeeded in the worst second
    9 of 9 succeeded in the worst second, which began at 0 s
  agreement     UNKNOWN  no node reported its state at the end
  raft          INVALID  1 broken invariant: reads
    Broken Raft invariant (reads): n3 answered a read from its state at index 14, but index 15 was committed before the read began (n3, log line 12). This also fails without any fault.
  logs          valid    no crash in 3 logs
  errors        valid    3 operations without success, 2 kinds of error: forward-broken 2, timeout 1
  perf          valid    4 ops/s; latency p50/p99: cas 1.32/1.32 ms; delete 2.65/2.65 ms; write 2.33/3.7 ms
  exercise      valid    not exercised: a successful read, a cas on a missing key, the value 0, empty texts, non-ASCII texts, a snapshot (see --preload); 0.0% of the acknowledged writes were read after a later fault
  evidence      UNKNOWN  the run is incomplete: it ended before the final phase</failure>
    <system-out>seed       608512
re-run     labrys test --name stale --env sim --nodes 3 --bug stale-read --faults partition --fault-interval 0.5 --time-limit 4 --rate 30 --concurrency 4 --seed 608512
re-check   labrys check results/stale/20270103T021017Z-608512</system-out>
  </testcase>
</testsuite>
