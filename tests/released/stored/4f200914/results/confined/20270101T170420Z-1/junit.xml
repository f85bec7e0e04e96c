<?xml version='1.0' encoding='utf-8'?>
<testsuite name="confined" tests="9" failures="1" errors="1" skipped="0" time="101.671" timestamp="2027-01-01T17:04:20.599000Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys test --name confined --env sim --nodes 1 --system ./filed.py --workload client --faults '{clean-up: {read_only: true}}' --fault-timing cluster --fault-interval 0.5 --time-limit 2 --rate 20 --concurrency 3 --seed 1" />
    <property name="environment" value="sim" />
    <property name="workload" value="client" />
  </properties>
  <testcase classname="confined" name="promises">
    <failure type="invalid" message="k1: is_kept() was refused with not-found on n1 at 1.324 s, although write() had succeeded on n1 at 0.331 s (filed.py:22). No fault was active; the last was clean-up n1, until 1.072 s.">broken: is_kept
k1: is_kept() was refused with not-found on n1 at 1.324 s, although write() had succeeded on n1 at 0.331 s (filed.py:22). No fault was active; the last was clean-up n1, until 1.072 s.</failure>
  </testcase>
  <testcase classname="confined" name="stats">
    <error type="unknown" message="inconclusive: only 8 operations succeeded, fewer than 10 in the main phase">inconclusive: only 8 operations succeeded, fewer than 10 in the main phase
only 8 operations succeeded, fewer than 10
the run ended at its first violation; use --to-the-end to run until the time limit</error>
  </testcase>
  <testcase classname="confined" name="coverage" />
  <testcase classname="confined" name="availability" />
  <testcase classname="confined" name="logs" />
  <testcase classname="confined" name="errors" />
  <testcase classname="confined" name="perf" />
  <testcase classname="confined" name="exercise" />
  <testcase classname="confined" name="evidence" />
</testsuite>
