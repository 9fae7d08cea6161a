import { expect, test } from 'vitest';
import { afterLoss } from '../../../src/promotion/lost-writes.ts';
import { failoverWith } from '../../../src/promotion/options.ts';
import { promoteCommandLine } from '../../../src/promotion/types.ts';
import { promotionBody } from '../../../src/server/http/promotion-routes.ts';
import { findLoss } from '../../../src/server/status/probes/loss-watch.ts';
import type { Status } from '../../../src/server/status/status.ts';

const CAUGHT_UP_MS = 100_000;
const stored = failoverWith({ skip_compaction: true });
const forced = { ...stored, forcesSkipCompaction: true } as const;

test.each([
  ['it stopped together with replication', {}, undefined],
  ['it served during an earlier election', { servedMs: CAUGHT_UP_MS - 1 }, undefined],
  ['it served afterwards', { servedMs: CAUGHT_UP_MS + 1 }, 'cut-off'],
  ['replication had fallen behind', { caught_up_seconds: 60 }, 'cut-off'],
  ['the log was full', { log_full: true }, 'known'],
  ['the process has started since', { runningSinceMs: CAUGHT_UP_MS + 1 }, 'unwatched'],
  ['replication has never caught up', { caught_up_at: undefined }, 'unwatched'],
])('the loss of a source if %s', (_, change, expected) => {
  const { runningSinceMs, servedMs, caught_up_seconds, ...rest } = {
    runningSinceMs: 1,
    servedMs: undefined,
    caught_up_seconds: 25,
    caught_up_at: new Date(CAUGHT_UP_MS).toISOString(),
    ...change,
  };
  const source = { kind: 'raft', silent_seconds: 20, caught_up_seconds };
  const status = { mode: 'replica', source, ...rest } as Status;
  expect(findLoss(status, { runningSinceMs, servedMs })).toBe(expected);
});

test('lost writes overrule a stored skip-compaction, but neither the flag nor a rehearsal', () => {
  expect(afterLoss(stored, 'known')).toMatchObject({ skipCompaction: false, compactsFor: 'known' });
  expect(afterLoss(stored, undefined)).toBe(stored);
  for (const request of [forced, { ...stored, rehearsal: true }])
    expect(afterLoss(request, 'known')).toBe(request);
});

test('a stored skip-compaction does not become the flag in a printed command or a request', () => {
  expect(promoteCommandLine(stored)).toBe('etcd-syncer promote --accept-loss');
  expect(promoteCommandLine(forced)).toBe('etcd-syncer promote --accept-loss --skip-compaction');
  expect(promotionBody(stored, { skip_compaction: true }).skip_compaction).toBeUndefined();
  expect(promotionBody(stored, undefined).skip_compaction).toBe('stored');
  expect(promotionBody(forced, { skip_compaction: true }).skip_compaction).toBe(true);
});
