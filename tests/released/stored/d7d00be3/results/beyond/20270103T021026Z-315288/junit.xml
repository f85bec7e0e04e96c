<?xml version='1.0' encoding='utf-8'?>
<testsuite name="beyond" tests="12" failures="0" errors="0" skipped="0" time="3.033" timestamp="2027-01-03T02:10:26.642000Z">
  <properties>
    <property name="seed" value="315288" />
    <property name="rerun" value="labrys test --name beyond --env sim --nodes 3 --fault-interval 0.5 --time-limit 2 --rate 30 --concurrency 4 --seed 315288" />
    <property name="environment" value="sim" />
    <property name="workload" value="register" />
  </properties>
  <testcase classname="beyond" name="linearizable" />
  <testcase classname="beyond" name="responses" />
  <testcase classname="beyond" name="stats" />
  <testcase classname="beyond" name="coverage" />
  <testcase classname="beyond" name="availability" />
  <testcase classname="beyond" name="agreement" />
  <testcase classname="beyond" name="raft" />
  <testcase classname="beyond" name="logs" />
  <testcase classname="beyond" name="errors" />
  <testcase classname="beyond" name="perf" />
  <testcase classname="beyond" name="exercise" />
  <testcase classname="beyond" name="evidence" />
</testsuite>
