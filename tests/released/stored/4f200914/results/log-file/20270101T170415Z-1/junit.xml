<?xml version='1.0' encoding='utf-8'?>
<testsuite name="log-file" tests="9" failures="1" errors="0" skipped="0" time="1.358" timestamp="2027-01-01T17:04:15.960000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name log-file --env sim --nodes 1 --system ./filed.py --system-option habit=complains-in-file --workload client --time-limit 1 --rate 20 --concurrency 3 --seed 1" />
    <property name="environment" value="sim" />
    <property name="workload" value="client" />
  </properties>
  <testcase classname="log-file" name="promises" />
  <testcase classname="log-file" name="stats" />
  <testcase classname="log-file" name="coverage" />
  <testcase classname="log-file" name="availability" />
  <testcase classname="log-file" name="logs">
    <failure type="invalid" message="Crash of n1: BUG: inconsistent role table (nodes/n1/log_files/errors.log line 1).">crashes or failed assertions in the logs of n1: 1
Crash of n1: BUG: inconsistent role table (nodes/n1/log_files/errors.log line 1).
if n1 logs this line although nothing is wrong, add a pattern for it to harmless_logs</failure>
  </testcase>
  <testcase classname="log-file" name="errors" />
  <testcase classname="log-file" name="perf" />
  <testcase classname="log-file" name="exercise" />
  <testcase classname="log-file" name="evidence" />
</testsuite>
