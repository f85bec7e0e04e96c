<?xml version='1.0' encoding='utf-8'?>
<testsuite name="stale" tests="11" failures="1" errors="4" skipped="0" time="3.129" timestamp="2027-01-03T02:10:17.316000Z">
  <properties>
    <property name="seed" value="608512" />
    <property name="rerun" value="labrys test --name stale --env sim --nodes 3 --bug stale-read --faults partition --fault-interval 0.5 --time-limit 4 --rate 30 --concurrency 4 --seed 608512" />
    <property name="environment" value="sim" />
    <property name="workload" value="register" />
    <property name="bug" value="stale-read" />
  </properties>
  <testcase classname="stale" name="linearizable" />
  <testcase classname="stale" name="stats">
    <error type="unknown" message="inconclusive: no read succeeded (1 tried) in the main phase">inconclusive: no read succeeded (1 tried) in the main phase
no read succeeded (1 tried)
the run stopped early because a node violated an invariant; to check only the client history, use --no-invariants</error>
  </testcase>
  <testcase classname="stale" name="coverage" />
  <testcase classname="stale" name="availability">
    <error type="unknown" message="inconclusive: no operation succeeded after the last heal; 78.6% answered, 9 of 9 succeeded in the worst second">inconclusive: no operation succeeded after the last heal; 78.6% answered, 9 of 9 succeeded in the worst second
9 of 9 succeeded in the worst second, which began at 0 s
the run stopped early because a node violated an invariant; to check only the client history, use --no-invariants</error>
  </testcase>
  <testcase classname="stale" name="agreement">
    <error type="unknown" message="no node reported its state at the end">no node reported its state at the end
the run stopped early because a node violated an invariant; to check only the client history, use --no-invariants</error>
  </testcase>
  <testcase classname="stale" name="raft">
    <failure type="invalid" message="Broken Raft invariant (reads): n3 answered a read from its state at index 14, but index 15 was committed before the read began (n3, log line 12). Active faults: partition one-way (n3 does not hear n1).">1 broken invariant: reads
Broken Raft invariant (reads): n3 answered a read from its state at index 14, but index 15 was committed before the read began (n3, log line 12). Active faults: partition one-way (n3 does not hear n1).</failure>
  </testcase>
  <testcase classname="stale" name="logs" />
  <testcase classname="stale" name="errors" />
  <testcase classname="stale" name="perf" />
  <testcase classname="stale" name="exercise" />
  <testcase classname="stale" name="evidence">
    <error type="unknown" message="the run is incomplete: it ended before the final phase">the run is incomplete: it ended before the final phase
the run stopped early because a node violated an invariant; to check only the client history, use --no-invariants</error>
  </testcase>
</testsuite>
