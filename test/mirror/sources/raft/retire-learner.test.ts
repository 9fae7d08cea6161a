import { expect, test } from 'vitest';
import { SyncerError } from '../../../../src/base/errors/errors.ts';
import { createLogger } from '../../../../src/base/logger.ts';
import { type GivenFlags, loadConfig } from '../../../../src/config/load.ts';
import type { RetireResult } from '../../../../src/mirror/source-api/stream.ts';
import {
  type LearnerConnection,
  retireLearner,
} from '../../../../src/mirror/sources/raft/retire-learner.ts';

/**
 * Retires the learner from a source that is reachable only on its peer URLs and has reported commit
 * index 5.
 */
async function retire(
  heard: Partial<LearnerConnection>,
  flags: GivenFlags = {},
): Promise<RetireResult> {
  const defaults = {
    received: 5,
    untilReceived: async () => true,
    barrier: async () => 5,
    writesAfter: async () => 0,
  };
  const logger = createLogger({ level: 'fatal', format: 'json' });
  const context = { config: loadConfig(flags, {}), environment: {}, logger };
  return await retireLearner(context, {
    clusterId: 1n,
    memberId: 9n,
    connection: { ...defaults, ...heard } as LearnerConnection,
    end: { index: 5, revision: 5 },
    signal: new AbortController().signal,
  });
}

test('reports no missed writes when the learner is removed and no write preceded the removal', async () => {
  expect((await retire({ leave: async () => true })).missed).toBe(0);
});

test('reports missed writes as unknown if the source is lost before it removes the learner', async () => {
  const { text, missed } = await retire({ leave: async () => false });
  expect(text).toContain('member remove 9');
  expect(missed).toBeUndefined();
});

test('does not fail the promotion when the log is unreadable', async () => {
  const writesAfter = () => Promise.reject(new SyncerError('LOG_DAMAGED', 'it cannot be read'));
  const result = await retire({ leave: async () => true, writesAfter });
  expect(result).toEqual({ text: '9 was removed', missed: undefined });
});

test("does not fail the promotion when the source's certificates are no longer readable", async () => {
  const flags = { sourceEndpoints: 'https://127.0.0.1:1', sourceCacert: '/nowhere/ca.pem' };
  const result = await retire({ leave: async () => true }, flags);
  expect(result).toEqual({ text: '9 was removed', missed: 0 });
});
