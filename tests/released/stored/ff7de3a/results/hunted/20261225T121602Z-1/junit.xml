<?xml version='1.0' encoding='utf-8'?>
<testsuite name="hunted" tests="6" failures="1" errors="1" skipped="0" time="0.798" timestamp="2026-12-25T12:16:02.399000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name hunted --env sim --nodes 3 --bug stale-read --operations '[{at_s: 0.01, worker: 1, f: write, key: k0, value: 4}, {at_s: 0.02, worker: 0, f: read, key: k0}]' --time-limit 0.03 --concurrency 2 --seed 1 --no-invariants --to-the-end" />
    <property name="environment" value="sim" />
    <property name="workload" value="register" />
    <property name="bug" value="stale-read" />
  </properties>
  <testcase classname="hunted" name="linearizable">
    <failure type="invalid" message="Stale read: n1 answered null for k0 at 0.681 s. null had been replaced by 4 at 0.673 s (acknowledged by n2), before the read began.">not linearizable: 4 operations on one object
Stale read: n1 answered null for k0 at 0.681 s. null had been replaced by 4 at 0.673 s (acknowledged by n2), before the read began.
key "k0" is not linearizable: no valid order has room for 3 process 0 read -&gt; null at 0.681 s
longest linearizable prefix: 1 operation, leaving 4; next would be
  3 process 0 read -&gt; null at 0.681 s: the register holds 4
these 2 operations alone are a contradiction:
  1 process 1 write 4 at 0.673 s
  3 process 0 read -&gt; null at 0.681 s</failure>
  </testcase>
  <testcase classname="hunted" name="stats">
    <error type="unknown" message="vacuous: only 2 operations succeeded, fewer than 10 in the main phase">vacuous: only 2 operations succeeded, fewer than 10 in the main phase
only 2 operations succeeded, fewer than 10
run longer, raise the rate, or leave the cluster some rest between faults</error>
  </testcase>
  <testcase classname="hunted" name="coverage" />
  <testcase classname="hunted" name="availability" />
  <testcase classname="hunted" name="errors" />
  <testcase classname="hunted" name="perf" />
</testsuite>
