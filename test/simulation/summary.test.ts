import { expect, test } from 'vitest';
import { eventsIn, framesIn, kindOf } from './summary.ts';

test('a summary has the accidents and commands, and counts those that repeat', () => {
  const attempt = (time: number): string[] => [
    `${time} s0: status: bad SOURCE_HISTORY_DIVERGED: The primary was restored.`,
    `${time} s0: $ etcd-syncer resync`,
    `${time + 5} s0: resync: RESYNC_REFUSED \nAdd --force.`,
  ];
  const trace = [
    '10 operator: a has app/data/1=<2> at 2',
    '20 s0 run: | info connected {}',
    '30 a0: member elected in term 2',
    '40 operator: restored',
    ...attempt(100),
    ...attempt(200),
    '300 operator: emptied',
    ...attempt(400),
    'a0: leader 1, {"isUp":true}',
  ];
  expect(eventsIn(trace).map(line => line.trim())).toEqual([
    '40 operator: restored',
    '100 s0: $ etcd-syncer resync (2 times)',
    '105 s0: resync: RESYNC_REFUSED (2 times)',
    '300 operator: emptied',
    '400 s0: $ etcd-syncer resync',
    '405 s0: resync: RESYNC_REFUSED',
  ]);
});

test('a long summary keeps the setup and the last events', () => {
  const lines = eventsIn(Array.from({ length: 100 }, (_, i) => `${i} operator: event ${i}`));
  expect(lines.map(line => line.trim()).toSpliced(3, 37)).toEqual([
    '0 operator: event 0',
    '(60 earlier events are in the trace)',
    '61 operator: event 61',
    '99 operator: event 99',
  ]);
});

test("a stack is shown without the runtime's frames", () => {
  const stack = 'Error: x\n    at verify (judge.ts:12)\n    at process (node:internal/timers:5:1)';
  expect(framesIn(stack)).toEqual(['at verify (judge.ts:12)']);
});

test.for([
  ['the last copy of app/data/17 is gone', 'the last copy of * is gone'],
  ['dead end: \n  s0: bad SEAT_REMOVED: a000\n  s1: bad SEAT_REMOVED', 'dead end: SEAT_REMOVED'],
] as const)('failures that differ only in names are of one kind: %#', ([failure, kind]) => {
  expect(kindOf(failure)).toBe(kind);
});
