import { expect, test, vi } from 'vitest';
import { awaitReceiving } from '../../src/cli/promote/rehearsal.ts';
import type { PromotionStatus } from '../../src/promotion/types.ts';
import type { Status } from '../../src/server/status/status.ts';
import { useFakeClock } from '../kit/clock.ts';
import { FOLLOWING, REPLICA } from '../server/status/example-status.ts';

const POLLING = { intervalMs: 100, maxOutageMs: 30_000, outageText: String };
const RECEIVING: Status = { ...FOLLOWING, phase: 'rehearsing' };
const CONNECTING: Status = { ...RECEIVING, source: { ...RECEIVING.source, connected: false } };

/** The service repeats its last status. */
async function waitWith(statuses: readonly Status[], change: Partial<PromotionStatus> = {}) {
  useFakeClock();
  let polls = 0;
  const call = async () => statuses[polls++] ?? statuses.at(-1);
  const result = { step: 'done', rehearsal: true, warnings: [], ...change } as PromotionStatus;
  const waiting = awaitReceiving({ call }, POLLING, result);
  await vi.advanceTimersByTimeAsync(20_000);
  return { warnings: (await waiting).warnings, polls };
}

test('a rehearsal waits for the new connection to the source', async () => {
  const statuses = [FOLLOWING, { ...RECEIVING, replica: REPLICA }, CONNECTING, RECEIVING];
  expect(await waitWith(statuses)).toEqual({ warnings: [], polls: 4 });
});

test('a rehearsal warns if the service does not reconnect', async () => {
  const { warnings } = await waitWith([CONNECTING]);
  expect(warnings).toEqual([{ text: expect.stringContaining('has not reconnected') }]);
});

test.for([{ dry_run: true }, { step: 'refused' }] as const)('%o does not wait', async change => {
  expect(await waitWith([CONNECTING], change)).toEqual({ warnings: [], polls: 0 });
});
