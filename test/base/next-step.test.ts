import { expect, test } from 'vitest';
import { describeNextStep, type NextStep } from '../../src/base/model/next-step.ts';
import { completeArguments } from '../../src/config/suggestions.ts';

const RESET = { action: 'run', args: ['reset'] } as const;

test.each<[NextStep, string | undefined]>([
  [RESET, 'Run `etcd-syncer reset`.'],
  [{ ...RESET, first: 'Look.' }, 'Look. Then run `etcd-syncer reset`.'],
  [
    { ...RESET, only_if: 'it is old', while_stopped: true },
    'Only if it is old, stop etcd-syncer, run `etcd-syncer reset`, and start it again.',
  ],
  [{ action: 'supply', needs: 'primary', text: 'Start it.' }, 'Start it.'],
  [{ action: 'wait' }, undefined],
])('%j is rendered as %s', (step, text) => {
  expect(describeNextStep(step)).toBe(text);
});

test("the arguments get the service's flags, without a shell's quotes", () => {
  expect(completeArguments(RESET.args, { dataDir: '/var/my data' })).toEqual([
    'reset',
    '--data-dir=/var/my data',
  ]);
});
