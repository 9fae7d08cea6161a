import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { waitIfServing } from '../../src/cli/promote/last-chance.ts';
import type { PromotionRequest, PromotionStatus } from '../../src/promotion/types.ts';

/** Returns what was printed. The operator interrupts as soon as there is any output. */
async function attempt({ isTTY = true, isServing = true, flags = {}, request = {}, plan = {} }) {
  const interrupted = new AbortController();
  const output = Object.assign(new PassThrough(), { isTTY });
  output.on('data', text => interrupted.abort(String(text)));
  return await waitIfServing(
    { assess: async () => ({ ready: true, ...plan }) as PromotionStatus },
    { acceptLoss: true, ...request } as PromotionRequest,
    flags,
    {
      mode: 'replica',
      isPrimaryServing: () => isServing,
      signal: interrupted.signal,
      terminal: { input: new PassThrough(), output },
    },
  ).catch(text => text);
}

test('a failover from a serving primary can be interrupted before it begins', async () => {
  expect(await attempt({})).toContain('`etcd-syncer switchover --to=destination');
});

test.each([
  { isTTY: false },
  { isServing: false },
  { flags: { yes: true } },
  { flags: { json: true } },
  { request: { dryRun: true } },
  { request: { acceptLoss: false } },
  { plan: { ready: false } },
  { plan: { promoted_at: '2030-01-01T00:00:00Z' } },
])('nothing waits with %j', async situation => {
  expect(await attempt(situation)).toBeUndefined();
});
