import { expect, test } from 'vitest';
import { Direction } from '../../../src/replica/control/direction.ts';

test.each([
  { switchover: undefined, isStopping: false, phase: 'promoted' },
  { switchover: { step: 'fencing', rollback: 'suspended' }, isStopping: false, phase: 'promoted' },
  { switchover: { step: 'promoting' }, isStopping: false, phase: 'seating' },
  { switchover: undefined, isStopping: true, phase: 'seating' },
])(
  "another instance's switchover is not reported as a promotion: %j",
  ({ switchover, isStopping, phase }) => {
    const context = { signal: isStopping ? AbortSignal.abort() : new AbortController().signal };
    const options = { purpose: 'replicate', start: {}, records: {}, state: () => ({ switchover }) };
    const direction = new Direction(context as never, options as never);
    direction.role = 'promoted';
    expect(direction.status()).toEqual({ phase });
  },
);
