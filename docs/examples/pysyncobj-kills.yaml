# For --fault-plan, with three nodes. Leaders are killed, so that terms grow. Then n3 is paused, while
# n1 and n2 are killed and restarted and accept writes. Then n3 continues.
- {at_s: 1, hold_s: 0.5, kind: kill, options: {targets: [leader]}}
- {at_s: 3.5, hold_s: 0.5, kind: kill, options: {targets: [leader]}}
- {at_s: 6, hold_s: 0.5, kind: kill, options: {targets: [leader]}}
- {at_s: 8.5, hold_s: 0.5, kind: kill, options: {targets: [leader]}}
- {at_s: 11, hold_s: 7, kind: pause, options: {targets: [[n3]]}}
- {at_s: 12, hold_s: 0.5, kind: kill, options: {targets: [[n1, n2]]}}
