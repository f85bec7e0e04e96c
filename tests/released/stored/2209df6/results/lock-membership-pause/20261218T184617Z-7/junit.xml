<?xml version='1.0' encoding='utf-8'?>
<testsuite name="lock-membership-pause" tests="9" failures="0" errors="0" skipped="0" time="4.675" timestamp="2026-12-18T18:46:18.199000Z">
  <properties>
    <property name="seed" value="7" />
    <property name="rerun" value="labrys test --env sim --nodes 3 --workload lock --faults membership,pause --fault-interval 0.6 --time-limit 3 --rate 30 --concurrency 4 --seed 7" />
    <property name="environment" value="sim" />
    <property name="workload" value="lock" />
  </properties>
  <testcase classname="lock-membership-pause" name="set-full" />
  <testcase classname="lock-membership-pause" name="stats" />
  <testcase classname="lock-membership-pause" name="coverage" />
  <testcase classname="lock-membership-pause" name="availability" />
  <testcase classname="lock-membership-pause" name="agreement" />
  <testcase classname="lock-membership-pause" name="raft" />
  <testcase classname="lock-membership-pause" name="logs" />
  <testcase classname="lock-membership-pause" name="errors" />
  <testcase classname="lock-membership-pause" name="perf" />
</testsuite>
