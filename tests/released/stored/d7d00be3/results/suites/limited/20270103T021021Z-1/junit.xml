<?xml version='1.0' encoding='utf-8'?>
<testsuite name="limited" tests="3" failures="1" errors="0" skipped="0" time="1.574" timestamp="2027-01-03T02:10:21.532Z">
  <properties>
    <property name="seed" value="1" />
    <property name="rerun" value="labrys suite limited.yaml --seed 1" />
    <property name="shard" value="1/1" />
    <property name="commit" value="9263b5e9be9c358d7e2035a4d6142f8024e651da" />
  </properties>
  <testcase classname="limited" name="within" time="0.798">
    <system-out>seed       795733
re-run     labrys test --name within --env sim --nodes 3 --faults kill:one --fault-interval 0.5 --time-limit 2 --rate 30 --concurrency 4 --seed 795733
re-check   labrys check results/within/20270103T021021Z-795733</system-out>
  </testcase>
  <testcase classname="limited" name="beyond" time="0.605">
    <system-out>seed       315288
re-run     labrys test --name beyond --env sim --nodes 3 --fault-interval 0.5 --time-limit 2 --rate 30 --concurrency 4 --seed 315288
re-check   labrys check results/beyond/20270103T021022Z-315288</system-out>
  </testcase>
  <testcase classname="limited" name="beyond: rate">
    <failure type="invalid" message="beyond: the rate is 24.6 ops/s, but the suite sets min_rate: 1000">beyond: the rate is 24.6 ops/s, but the suite sets min_rate: 1000</failure>
  </testcase>
</testsuite>
