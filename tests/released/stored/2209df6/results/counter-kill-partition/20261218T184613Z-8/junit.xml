<?xml version='1.0' encoding='utf-8'?>
<testsuite name="counter-kill-partition" tests="9" failures="0" errors="0" skipped="0" time="12.406" timestamp="2026-12-18T18:46:13.523188Z">
  <properties>
    <property name="seed" value="8" />
    <property name="rerun" value="labrys test --env netns --nodes 3 --workload counter --faults kill,partition --fault-interval 1 --time-limit 4 --rate 30 --concurrency 4 --seed 8" />
    <property name="environment" value="netns" />
    <property name="workload" value="counter" />
  </properties>
  <testcase classname="counter-kill-partition" name="linearizable" />
  <testcase classname="counter-kill-partition" name="stats" />
  <testcase classname="counter-kill-partition" name="coverage" />
  <testcase classname="counter-kill-partition" name="availability" />
  <testcase classname="counter-kill-partition" name="agreement" />
  <testcase classname="counter-kill-partition" name="raft" />
  <testcase classname="counter-kill-partition" name="logs" />
  <testcase classname="counter-kill-partition" name="errors" />
  <testcase classname="counter-kill-partition" name="perf" />
</testsuite>
