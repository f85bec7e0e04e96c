<?xml version='1.0' encoding='utf-8'?>
<testsuite name="commanded" tests="10" failures="0" errors="0" skipped="0" time="0.804" timestamp="2027-01-05T13:17:19.810000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test /srv/results/commanded/20270105T131719Z-1/test.yaml" />
    <property name="environment" value="sim" />
    <property name="workload" value="register" />
  </properties>
  <testcase classname="commanded" name="linearizable" />
  <testcase classname="commanded" name="responses" />
  <testcase classname="commanded" name="stats" />
  <testcase classname="commanded" name="coverage" />
  <testcase classname="commanded" name="availability" />
  <testcase classname="commanded" name="logs" />
  <testcase classname="commanded" name="errors" />
  <testcase classname="commanded" name="perf" />
  <testcase classname="commanded" name="exercise" />
  <testcase classname="commanded" name="evidence" />
</testsuite>
