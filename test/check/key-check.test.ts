import { expect, test } from 'vitest';
import { SyncerError } from '../../src/base/errors/errors.ts';
import { createLogger } from '../../src/base/logger.ts';
import { utf8ToByteString as bytes, EMPTY_BYTES } from '../../src/base/model/bytes.ts';
import { KeyFilter } from '../../src/base/model/key-filter.ts';
import { KeyCheck, type KeyCheckOptions } from '../../src/check/key-check.ts';
import { Findings } from '../../src/check/report.ts';
import { RetryBudget } from '../../src/check/retry-budget.ts';
import { paceOf } from '../../src/etcd/paging/pace.ts';
import type { etcdserverpb as pb } from '../../src/etcd/wire/generated/rpc.js';

const signal = new AbortController().signal;
const key = bytes('only at the source');

const noPrefix = () => Promise.reject(new Error('unexpected request: there is no prefix to scan'));

/** Compares a source that has one key with an empty destination. */
async function compare(count: KeyCheckOptions['count']): Promise<KeyCheck> {
  const check = new KeyCheck({
    source: {
      pages: async function* () {
        yield [[key, { value: EMPTY_BYTES, lease: 0n }]];
      },
      value: async () => EMPTY_BYTES,
      isLive: async () => true,
      isKnown: () => true,
    },
    count,
    destination: {
      range: noPrefix,
      status: noPrefix,
      memberList: async () => ({}) as unknown as pb.MemberListResponse,
    },
    pairs: { take: async () => ({ index: 1, sourceRevision: 1, destinationRevision: 1 }) },
    filter: new KeyFilter({
      prefixes: [],
      excludePrefixes: [],
      destPrefix: undefined,
      checkpointPrefix: bytes('cp/'),
    }),
    prefixes: [],
    withValues: true,
    share: 1,
    seed: 0,
    ownership: { keys: true },
    pace: paceOf({ maxRate: 0, maxLoad: 1, isBehind: async () => false, signal }),
    retryBudget: new RetryBudget(createLogger({ level: 'fatal', format: 'json' }), signal, 0),
    findings: new Findings(1),
  });
  await check.run();
  return check;
}

test.each([
  ['succeeds', async () => 5, 5],
  ['is skipped', undefined, 0],
  [
    'times out',
    () => Promise.reject(new SyncerError('SOURCE_UNREACHABLE', 'Deadline exceeded')),
    0,
  ],
])('compares the keys when counting them %s', async (_, count, total) => {
  expect((await compare(count)).progress).toMatchObject({ compared: 1, total });
});
