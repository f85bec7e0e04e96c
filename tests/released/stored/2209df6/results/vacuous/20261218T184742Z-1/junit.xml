<?xml version='1.0' encoding='utf-8'?>
<testsuite name="vacuous" tests="9" failures="0" errors="1" skipped="0" time="1.769" timestamp="2026-12-18T18:47:42.969000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name vacuous --env sim --nodes 3 --faults partition --fault-interval 30 --time-limit 1 --rate 60 --concurrency 5 --seed 1" />
    <property name="environment" value="sim" />
    <property name="workload" value="register" />
  </properties>
  <testcase classname="vacuous" name="linearizable" />
  <testcase classname="vacuous" name="stats" />
  <testcase classname="vacuous" name="coverage">
    <error type="unknown" message="vacuous: never seen to bite: partition">partition: planned, but never applied
a longer time limit or a shorter fault interval; faults.jsonl has the story</error>
  </testcase>
  <testcase classname="vacuous" name="availability" />
  <testcase classname="vacuous" name="agreement" />
  <testcase classname="vacuous" name="raft" />
  <testcase classname="vacuous" name="logs" />
  <testcase classname="vacuous" name="errors" />
  <testcase classname="vacuous" name="perf" />
</testsuite>
