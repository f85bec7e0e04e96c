<?xml version='1.0' encoding='utf-8'?>
<testsuite name="register-sim-3" tests="12" failures="0" errors="0" skipped="0" time="2.030" timestamp="2027-01-05T13:17:03.918000Z">
  <properties>
    <property name="seed" value="245844" />
    <property name="rerun" value="labrys test --name register-sim-3 --env sim --nodes 3 --time-limit 1 --rate 30 --concurrency 4 --seed 245844" />
    <property name="environment" value="sim" />
    <property name="workload" value="register" />
  </properties>
  <testcase classname="register-sim-3" name="linearizable" />
  <testcase classname="register-sim-3" name="responses" />
  <testcase classname="register-sim-3" name="stats" />
  <testcase classname="register-sim-3" name="coverage" />
  <testcase classname="register-sim-3" name="availability" />
  <testcase classname="register-sim-3" name="agreement" />
  <testcase classname="register-sim-3" name="raft" />
  <testcase classname="register-sim-3" name="logs" />
  <testcase classname="register-sim-3" name="errors" />
  <testcase classname="register-sim-3" name="perf" />
  <testcase classname="register-sim-3" name="exercise" />
  <testcase classname="register-sim-3" name="evidence" />
</testsuite>
