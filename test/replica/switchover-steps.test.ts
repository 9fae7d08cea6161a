import { expect, test } from 'vitest';
import { Switchover, type SwitchoverSteps } from '../../src/replica/core/switchover.ts';

const END = { index: 9, term: 2 };

/** Steps that succeed, on a disk that is full from the step `fullAt` on. */
function stepsWith(fullAt: string, isClaimed: boolean) {
  const taken: string[] = [];
  let isFull = false;
  const write = async (what: string): Promise<void> => {
    isFull ||= what === fullAt;
    if (isFull) throw new Error('disk full');
  };
  const steps: SwitchoverSteps = {
    record: ({ step }) => write(step),
    finish: write,
    adopt: async () => void taken.push('adopt'),
    fence: async () => END,
    drain: async () => END,
    claim: async () => isClaimed,
    promote: async () => void taken.push('promote'),
    release: async () => void taken.push('release'),
  };
  return { steps, taken };
}

test('a full disk does not keep an adopted source from being released', async () => {
  const { steps, taken } = stepsWith('fencing', true);
  await expect(new Switchover(steps).run()).rejects.toThrow('disk full');
  expect(taken).toEqual(['adopt', 'release']);
});

test('after a refused claim, the source is released only once the rollback is recorded', async () => {
  const { steps, taken } = stepsWith('rolling-back', false);
  await expect(new Switchover(steps).run()).rejects.toThrow('disk full');
  expect(taken).toEqual(['adopt']);
});
