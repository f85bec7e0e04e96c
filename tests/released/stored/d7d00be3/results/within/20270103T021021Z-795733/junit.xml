<?xml version='1.0' encoding='utf-8'?>
<testsuite name="within" tests="12" failures="0" errors="0" skipped="0" time="2.943" timestamp="2027-01-03T02:10:21.903000Z">
  <properties>
    <property name="seed" value="795733" />
    <property name="rerun" value="labrys test --name within --env sim --nodes 3 --faults kill:one --fault-interval 0.5 --time-limit 2 --rate 30 --concurrency 4 --seed 795733" />
    <property name="environment" value="sim" />
    <property name="workload" value="register" />
  </properties>
  <testcase classname="within" name="linearizable" />
  <testcase classname="within" name="responses" />
  <testcase classname="within" name="stats" />
  <testcase classname="within" name="coverage" />
  <testcase classname="within" name="availability" />
  <testcase classname="within" name="agreement" />
  <testcase classname="within" name="raft" />
  <testcase classname="within" name="logs" />
  <testcase classname="within" name="errors" />
  <testcase classname="within" name="perf" />
  <testcase classname="within" name="exercise" />
  <testcase classname="within" name="evidence" />
</testsuite>
