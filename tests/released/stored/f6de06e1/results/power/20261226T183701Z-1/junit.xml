<?xml version='1.0' encoding='utf-8'?>
<testsuite name="power" tests="8" failures="1" errors="1" skipped="0" time="2.935" timestamp="2026-12-26T18:37:01.116000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name power --env sim --nodes 2 --system ./mydb.py --faults '{power: {targets: [all], unsynced: [lose]}}' --fault-interval 0.5 --time-limit 2 --rate 15 --concurrency 2 --seed 1" />
    <property name="environment" value="sim" />
    <property name="workload" value="register" />
  </properties>
  <testcase classname="power" name="linearizable">
    <failure type="invalid" message="Lost write: 1 for k0, acknowledged by n1 at 0.333 s, is in no later read: n1 answered null at 1.230 s. The next fault: power n1,n2 (with n1 before write log) at 0.880 s.">not linearizable: 17 operations on one object
Lost write: 1 for k0, acknowledged by n1 at 0.333 s, is in no later read: n1 answered null at 1.230 s. The next fault: power n1,n2 (with n1 before write log) at 0.880 s.
key "k0" is not linearizable: no valid order has room for 32 process 2 read -&gt; null at 1.230 s
longest linearizable prefix: 9 operations, leaving 3; next would be
  32 process 2 read -&gt; null at 1.230 s: the register holds 3
these 2 operations alone are a contradiction, whatever happened before op 18:
  18 process 0 read -&gt; 3 at 0.857 s
  32 process 2 read -&gt; null at 1.230 s
what was read had been written by:
  10 process 1 write 3 at 0.583 s</failure>
  </testcase>
  <testcase classname="power" name="stats">
    <error type="unknown" message="vacuous: no cas succeeded (4 tried) in the main phase">vacuous: no cas succeeded (4 tried) in the main phase
no cas succeeded (4 tried)
the run ended at its first violation; to continue: --to-the-end</error>
  </testcase>
  <testcase classname="power" name="coverage" />
  <testcase classname="power" name="availability" />
  <testcase classname="power" name="logs" />
  <testcase classname="power" name="errors" />
  <testcase classname="power" name="perf" />
  <testcase classname="power" name="evidence" />
</testsuite>
