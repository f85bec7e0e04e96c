<?xml version='1.0' encoding='utf-8'?>
<testsuite name="hunted" tests="6" failures="1" errors="3" skipped="0" time="0.794" timestamp="2026-12-25T12:15:57.015000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name hunted --env sim --nodes 3 --bug stale-read --faults partition --fault-interval 0.7 --time-limit 2 --rate 40 --concurrency 4 --seed 1 --no-invariants" />
    <property name="environment" value="sim" />
    <property name="workload" value="register" />
    <property name="bug" value="stale-read" />
  </properties>
  <testcase classname="hunted" name="linearizable">
    <failure type="invalid" message="Lost write: 4 for k0, acknowledged by n3 at 0.753 s, is in no later read: n1 answered 3 at 0.794 s.">not linearizable: 7 operations on one object
Lost write: 4 for k0, acknowledged by n3 at 0.753 s, is in no later read: n1 answered 3 at 0.794 s.
key "k0" is not linearizable: no valid order has room for 13 process 3 read -&gt; 3 at 0.794 s
longest linearizable prefix: 6 operations, leaving 4; next would be
  13 process 3 read -&gt; 3 at 0.794 s: the register holds 4; 3 was written by op 9 and replaced by op 11 (write 4)
these 2 operations alone are a contradiction, whatever happened before op 11:
  11 process 2 write 4 at 0.753 s
  13 process 3 read -&gt; 3 at 0.794 s
what is lost here may only be missing in stale reads: the run ended at its first violation; to continue: --to-the-end</failure>
  </testcase>
  <testcase classname="hunted" name="stats">
    <error type="unknown" message="vacuous: only 7 operations succeeded, fewer than 10 in the main phase">vacuous: only 7 operations succeeded, fewer than 10 in the main phase
only 7 operations succeeded, fewer than 10
the run ended at its first violation; to continue: --to-the-end</error>
  </testcase>
  <testcase classname="hunted" name="coverage">
    <error type="unknown" message="vacuous: partition never took effect">vacuous: partition never took effect
partition: planned, but never applied
the run ended at its first violation; to continue: --to-the-end</error>
  </testcase>
  <testcase classname="hunted" name="availability">
    <error type="unknown" message="vacuous: no operation succeeded after the last heal; 100.0% answered, worst second 7 ok of 7">vacuous: no operation succeeded after the last heal; 100.0% answered, worst second 7 ok of 7
worst second 7 ok of 7, from 0 s on
the run ended at its first violation; to continue: --to-the-end</error>
  </testcase>
  <testcase classname="hunted" name="errors" />
  <testcase classname="hunted" name="perf" />
</testsuite>
