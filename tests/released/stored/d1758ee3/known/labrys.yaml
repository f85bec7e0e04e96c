known_bugs:
  - {name: "linearizable:lost", tests: ["forgetful"], faults: ["kill"]}
