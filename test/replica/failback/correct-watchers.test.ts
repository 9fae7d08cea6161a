import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { correctWatchers } from '../../../src/replica/failback/correct-watchers.ts';
import { asWriter } from '../../kit/unguarded.ts';

const QUOTA = 1024 ** 3;
const config = loadConfig({}, {});
const logger = createLogger({ level: 'silent', format: 'json' });

/** The old source has changed `key`, and ends at revision 20. */
async function correct(
  key: string,
  { mod = 5, bytes = 0, quotaBytes = QUOTA, fails = false } = {},
) {
  const folder = await mkdtemp(join(tmpdir(), 'correct-watchers-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  await writeFile(join(folder, 'changes.jsonl'), `${JSON.stringify({ key_base64: btoa(key) })}\n`);
  const txn = vi.fn(() => (fails ? Promise.reject(new Error('timed out')) : Promise.resolve({})));
  const range = async () => ({ kvs: [{ mod_revision: mod, lease: 0xab }] });
  const continues = await correctWatchers(
    { config, logger },
    {
      promoted: asWriter({ range, txn }),
      evidence: { kind: 'key-rewrite', clusterId: 1n, isPrimary: true },
      saved: { folder, common_revision: 10, revision: 20, changes: 1 },
      readSizes: async () => [{ bytes, quotaBytes }],
      signal: new AbortController().signal,
    },
  );
  return { continues, writes: txn.mock.calls.length };
}

test.each([
  ['svc/a', {}, 1],
  ['svc/a', { quotaBytes: Number.POSITIVE_INFINITY }, 1],
  ['svc/a', { mod: 21 }, 0],
  ['/election/ab', {}, 1],
  [`${config.checkpointPrefix}a`, {}, 0],
])('%s with %o is rewritten %d times', async (key, primary, writes) => {
  expect(await correct(key, primary)).toEqual({ continues: true, writes });
});

test('a leader key is left alone, so its watchers need a restart', async () => {
  expect(await correct('/service/pg/leader', {})).toEqual({ continues: false, writes: 0 });
});

test('nothing is written to a primary that is near its quota', async () => {
  expect(await correct('svc/a', { bytes: QUOTA - 1_024 })).toEqual({ continues: false, writes: 0 });
});

test('a failed write costs restarts, and not the failback', async () => {
  expect(await correct('svc/a', { fails: true })).toEqual({ continues: false, writes: 1 });
});
