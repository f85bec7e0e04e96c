<?xml version='1.0' encoding='utf-8'?>
<testsuite name="lost-write" tests="9" failures="1" errors="0" skipped="0" time="6.413" timestamp="2026-12-18T18:47:21.024000Z">
  <properties>
    <property name="seed" value="2" />
    <property name="rerun" value="labrys test --name lost-write --env sim --nodes 3 --bug ack-on-forward --faults partition,kill --fault-interval 1 --time-limit 5 --rate 60 --concurrency 5 --seed 2" />
    <property name="environment" value="sim" />
    <property name="workload" value="register" />
    <property name="bug" value="ack-on-forward" />
  </properties>
  <testcase classname="lost-write" name="linearizable">
    <failure type="invalid" message="1 of 2 keys not linearizable (&quot;k0&quot;); 254 operations">key "k0" is not linearizable: 79 process 9 read -&gt; 17 at 1.89 s fits nowhere
in short: 17 was there by op 63, which returned at 64, and still for op 79; 21 was there by op 71, which returned at 72, and still for op 71
longest linearizable prefix: 28 operations, leaving 23; next would be
  79 process 9 read -&gt; 17 at 1.89 s: the register holds 23; 17 was left by op 63 and replaced by op 71 (write 21)
these 2 contradict each other, whatever became of the other operations, and whatever happened before op 73:
  73 process 1 write 22 at 1.54 s
  79 process 9 read -&gt; 17 at 1.89 s</failure>
  </testcase>
  <testcase classname="lost-write" name="stats" />
  <testcase classname="lost-write" name="coverage" />
  <testcase classname="lost-write" name="availability" />
  <testcase classname="lost-write" name="agreement" />
  <testcase classname="lost-write" name="raft" />
  <testcase classname="lost-write" name="logs" />
  <testcase classname="lost-write" name="errors" />
  <testcase classname="lost-write" name="perf" />
</testsuite>
