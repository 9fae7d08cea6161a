import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { addRewrites, readProvenRewrites } from '../../../src/old-source/watchers/rewrites.ts';
import { correctWatchers } from '../../../src/replica/failback/correct-watchers.ts';
import { asWriter } from '../../kit/unguarded.ts';
import { PromotedKeys } from '../../old-source/promoted-keys.ts';

const QUOTA = 1024 ** 3;
const config = loadConfig({}, {});
const logger = createLogger({ level: 'silent', format: 'json' });

const FORK = 15;

async function tempFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'correct-watchers-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  return folder;
}

/** The old source has changed all of the cluster's keys, and ends at revision 20. */
async function correctAll(
  cluster: PromotedKeys,
  { bytes = 0, quotaBytes = QUOTA, ofService = [] as number[] } = {},
) {
  const [folder, journalFolder] = [await tempFolder(), await tempFolder()];
  const lines = [...cluster.rows.keys()].map(key => JSON.stringify({ key_base64: btoa(key) }));
  await writeFile(join(folder, 'changes.jsonl'), `${lines.join('\n')}\n`);
  await addRewrites(journalFolder, FORK, ofService);
  const { readRanges, txn } = cluster;
  const evidence = { earliest_fork: FORK, latest_fork: FORK };
  const continues = await correctWatchers(
    { config, logger },
    {
      promoted: asWriter({ range: async () => ({ kvs: [{}] }), readRanges, txn }),
      evidence: { kind: 'key-rewrite', clusterId: 1n, isPrimary: true },
      saved: { folder, common_revision: 10, revision: 20, changes: lines.length, evidence },
      journalFolder,
      readSizes: async () => [{ bytes, quotaBytes }],
      signal: new AbortController().signal,
    },
  );
  return { continues, listed: [...(await readProvenRewrites(folder, FORK))] };
}

async function correct(
  key: string,
  { mod = 5, bytes = 0, quotaBytes = QUOTA, fails = false } = {},
) {
  const cluster = new PromotedKeys({ [key]: { mod_revision: mod, lease: 0xab } });
  cluster.onTxn = () => {
    if (fails) throw new Error('timed out');
  };
  const { continues } = await correctAll(cluster, { bytes, quotaBytes });
  return { continues, writes: cluster.txns.length };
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

test("a client's write to one key does not leave the others of its transaction uncorrected", async () => {
  const cluster = new PromotedKeys({ a: { mod_revision: 5 }, b: { mod_revision: 6 } });
  cluster.onTxn = () => {
    if (cluster.txns.length === 1) cluster.write('a');
  };
  expect(await correctAll(cluster)).toEqual({ continues: true, listed: [31] });
  expect([...cluster.rows.values()]).toMatchObject([{ mod_revision: 30 }, { mod_revision: 31 }]);
});

test("a listed revision hides no client's write", async () => {
  const cluster = new PromotedKeys({ a: { mod_revision: 5 }, b: { mod_revision: FORK + 1 } });
  expect(await correctAll(cluster)).toEqual({ continues: true, listed: [30] });
  expect([...cluster.rows.values()]).toMatchObject([{ mod_revision: 30 }, { mod_revision: 31 }]);
});

test('what the service has rewritten during the save is listed too', async () => {
  const cluster = new PromotedKeys({ a: { mod_revision: 25 } });
  expect(await correctAll(cluster, { ofService: [25] })).toEqual({ continues: true, listed: [25] });
});

test('transactions that keep failing are not repeated forever', async () => {
  const cluster = new PromotedKeys({ a: { mod_revision: 5 } });
  cluster.onTxn = () => {
    cluster.write('a');
    cluster.rows.set('a', { mod_revision: 5 });
  };
  expect(await correctAll(cluster)).toEqual({ continues: false, listed: [] });
});
