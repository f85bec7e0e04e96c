<?xml version='1.0' encoding='utf-8'?>
<testsuite name="long" tests="12" failures="0" errors="0" skipped="0" time="5.780" timestamp="2027-01-05T13:17:09.034000Z">
  <properties>
    <property name="seed" value="271630" />
    <property name="rerun" value="labrys test --name long --env sim --nodes 3 --faults pause:all --fault-interval 1 --time-limit 3 --rate 30 --concurrency 4 --seed 271630" />
    <property name="environment" value="sim" />
    <property name="workload" value="register" />
  </properties>
  <testcase classname="long" name="linearizable" />
  <testcase classname="long" name="responses" />
  <testcase classname="long" name="stats" />
  <testcase classname="long" name="coverage" />
  <testcase classname="long" name="availability" />
  <testcase classname="long" name="agreement" />
  <testcase classname="long" name="raft" />
  <testcase classname="long" name="logs" />
  <testcase classname="long" name="errors" />
  <testcase classname="long" name="perf" />
  <testcase classname="long" name="exercise" />
  <testcase classname="long" name="evidence" />
</testsuite>
