// @module-tag ci
// @module-tag data-safety

import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { fill } from '../kit/bulk.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { readContents } from '../kit/compare.ts';
import { until } from '../kit/until.ts';
import { run, startRestored, succeed, write } from './commands.ts';

const PAGE = 4_096;
const programs = await binariesFor('3.6');

function lastMeta(database: string): Buffer {
  const first = readFileSync(database);
  const second = first.subarray(PAGE);
  return first.readBigUInt64LE(64) > second.readBigUInt64LE(64) ? first : second;
}

function modificationTimes(dir: string): [string, number][] {
  const names = readdirSync(dir, { recursive: true, encoding: 'utf8' });
  return ['.', ...names].map(name => [name, statSync(join(dir, name)).mtimeMs]);
}

test("a member's data directory is enough after a power cut has damaged it", async () => {
  await using first = await EtcdCluster.start({ programs });
  await fill({ endpoints: first.endpoints, from: 0, to: 200 }, String);
  // The WAL of a restored cluster does not have the keys that it began with.
  await using cluster = await startRestored(programs, [`--from-wal=${first.members[0]?.dataDir}`]);
  const dataDir = cluster.members[0]?.dataDir ?? '';
  const database = join(dataDir, 'member/snap/db');
  const committed = () => lastMeta(database).readBigUInt64LE(64);
  const before = committed();
  await write(cluster, 'put', 'last', 'only-in-the-wal');
  const good = await readContents(cluster.endpoints);
  await until(() => committed() > before, 'a commit');
  await cluster.members[0]?.stop('SIGKILL');
  // Every commit writes a new root page.
  const root = Number(lastMeta(database).readBigUInt64LE(32));
  writeFileSync(database, readFileSync(database).fill(0, root * PAGE, (root + 1) * PAGE));

  const input = `--from-wal=${dataDir}`;
  const out = (name: string) => `--out=${join(dirname(dataDir), name)}`;
  const untouched = modificationTimes(dataDir);
  await using restored = await startRestored(programs, [input]);
  expect(await readContents(restored.endpoints)).toEqual(good);
  const text = await succeed('restore', input, out('text.db'));
  expect(text).toContain(`built from the previous commit of ${database}`);
  expect(text).toContain('No write in that WAL is missing');
  expect(text).toContain(`${database} has no checksums`);
  expect(text).toContain(`=${cluster.members[0]?.name}=${cluster.members[0]?.peerUrl} `);
  const alone = await succeed(
    'restore',
    `--snapshot=${join(dirname(dataDir), 'text.db')}`,
    out('alone.db'),
  );
  expect(alone).toContain('It holds the data at revision');
  expect(modificationTimes(dataDir)).toEqual(untouched);

  const firstDir = first.members[0]?.dataDir ?? '';
  await first.members[0]?.stop();
  const wal = join(firstDir, 'member/wal/0000000000000000-0000000000000000.wal');
  writeFileSync(wal, readFileSync(wal).fill(1, 1_024, 1_040));
  const { code, stdout, stderr } = await run(
    'restore',
    `--from-wal=${firstDir}`,
    out('json.db'),
    '--json',
  );
  expect([code, stderr]).toEqual([3, expect.stringContaining('WAL_DAMAGED')]);
  expect(JSON.parse(stdout)).toMatchObject({
    keys: 200,
    input: { kind: 'wal', snapshot: join(firstDir, 'member/snap/db'), commit: 'last' },
    may_be_missing: [expect.stringContaining(wal)],
  });
});
