<?xml version='1.0' encoding='utf-8'?>
<testsuite name="suite" tests="1" failures="0" errors="0" skipped="0" time="0.910" timestamp="2027-01-05T13:17:03.318Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys suite suite.yaml --seed 1 --shard 1/3" />
    <property name="shard" value="1/3" />
    <property name="commit" value="19a57b543fea204829f0276c32a5494b0030ac5a" />
  </properties>
  <testcase classname="suite" name="register-sim-3" time="0.683">
    <system-out>seed       245844
re-run     labrys test --name register-sim-3 --env sim --nodes 3 --time-limit 1 --rate 30 --concurrency 4 --seed 245844
re-check   labrys check results/register-sim-3/20270105T131703Z-245844</system-out>
  </testcase>
</testsuite>
