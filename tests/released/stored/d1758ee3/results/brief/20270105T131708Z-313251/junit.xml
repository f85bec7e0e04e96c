<?xml version='1.0' encoding='utf-8'?>
<testsuite name="brief" tests="12" failures="0" errors="0" skipped="0" time="4.319" timestamp="2027-01-05T13:17:08.287000Z">
  <properties>
    <property name="seed" value="313251" />
    <property name="rerun" value="labrys test --name brief --env sim --nodes 3 --faults kill:leader --fault-interval 1 --time-limit 3 --rate 30 --concurrency 4 --seed 313251" />
    <property name="environment" value="sim" />
    <property name="workload" value="register" />
  </properties>
  <testcase classname="brief" name="linearizable" />
  <testcase classname="brief" name="responses" />
  <testcase classname="brief" name="stats" />
  <testcase classname="brief" name="coverage" />
  <testcase classname="brief" name="availability" />
  <testcase classname="brief" name="agreement" />
  <testcase classname="brief" name="raft" />
  <testcase classname="brief" name="logs" />
  <testcase classname="brief" name="errors" />
  <testcase classname="brief" name="perf" />
  <testcase classname="brief" name="exercise" />
  <testcase classname="brief" name="evidence" />
</testsuite>
