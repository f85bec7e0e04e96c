<?xml version='1.0' encoding='utf-8'?>
<testsuite name="listed-moves" tests="11" failures="0" errors="0" skipped="0" time="1.970" timestamp="2026-12-28T23:56:06.538000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test /srv/results/listed-moves/20261228T235606Z-1/test.yaml" />
    <property name="environment" value="sim" />
    <property name="workload" value="append" />
  </properties>
  <testcase classname="listed-moves" name="linearizable" />
  <testcase classname="listed-moves" name="stats" />
  <testcase classname="listed-moves" name="coverage" />
  <testcase classname="listed-moves" name="availability" />
  <testcase classname="listed-moves" name="agreement" />
  <testcase classname="listed-moves" name="raft" />
  <testcase classname="listed-moves" name="logs" />
  <testcase classname="listed-moves" name="errors" />
  <testcase classname="listed-moves" name="perf" />
  <testcase classname="listed-moves" name="exercise" />
  <testcase classname="listed-moves" name="evidence" />
</testsuite>
