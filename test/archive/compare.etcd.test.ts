// @module-tag ci
// @module-tag data-safety

import { execFile } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, test, vi } from 'vitest';
import { compareWithPrimary } from '../../src/archive/proof/compare.ts';
import { createLogger } from '../../src/base/logger.ts';
import { EtcdClient } from '../../src/etcd/client/etcd-client.ts';
import { Writer } from '../../src/etcd/wire/cursor.ts';
import { write } from '../history/commands.ts';
import { binariesFor } from '../kit/binaries.ts';
import { bulkKey, fill } from '../kit/bulk.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { firstRelease } from '../kit/nightly.ts';

const { signal } = new AbortController();
const logger = createLogger({ level: 'error', format: 'json' });

function connect({ endpoints }: EtcdCluster): EtcdClient {
  const anonymous = { tls: undefined, user: undefined, password: undefined };
  return new EtcdClient({ endpoints, side: 'source', ...anonymous });
}

function compare(file: string, client: EtcdClient, source: 'raft' | 'watch' = 'raft') {
  return compareWithPrimary({ file, source, client, logger, signal });
}

async function save(cluster: EtcdCluster): Promise<string> {
  const file = join(dirname(cluster.members[0]?.dataDir ?? ''), 'saved.db');
  await cluster.etcdctl(['snapshot', 'save', file]);
  return file;
}

/** Returns a copy in which some bytes are replaced, as if a replay had given another result. */
async function altered(file: string, ...changes: (readonly [string, string])[]): Promise<string> {
  let text = await readFile(file, 'latin1');
  for (const [from, to] of changes) {
    expect(text.includes(from)).toBe(true);
    text = text.replaceAll(from, () => to);
  }
  await writeFile(`${file}.altered`, text, 'latin1');
  return `${file}.altered`;
}

describe.each(firstRelease(['3.6', '3.4', '3.5', '3.7']))('etcd %s', async release => {
  const programs = await binariesFor(release);

  test('the comparison finds each way in which a restore can be wrong', async () => {
    await using cluster = await EtcdCluster.start({ programs });
    using client = connect(cluster);
    const hex = /lease (\w+)/.exec(await cluster.etcdctl(['lease', 'grant', '900']))?.[1] ?? '';
    await cluster.etcdctl(['user', 'add', 'alice:password']);
    await cluster.etcdctl(['compact', `${await write(cluster, 'put', 'key-a', 'value-a')}`]);
    await write(cluster, 'put', 'key-b', 'past-value');
    await write(cluster, 'put', 'key-b', 'value-b', `--lease=${hex}`);
    const file = await save(cluster);
    const equal = { result: 'equal', revision: 4, compared_keys: 2, skipped_keys: 0 };
    const extras = { hash: 'equal', leases: 'equal', users: 'equal' };
    expect(await compare(file, client)).toEqual({ ...equal, ...extras, differences: {} });

    const differencesAfter = async (...changes: (readonly [string, string])[]) => {
      const found = await compare(await altered(file, ...changes), client);
      expect(JSON.stringify(found)).not.toMatch(/key-[abc]\b|value-|alice/);
      expect(found.result === 'differs').toBe(Object.keys(found.differences).length > 0);
      return found.differences;
    };
    const lease = BigInt(`0x${hex}`);
    const field = (number: number, id: bigint) =>
      Buffer.from(new Writer().int64Field(number, id).take()).toString('latin1');
    const rowKey = (id: bigint) =>
      Buffer.from(id.toString(16).padStart(16, '0'), 'hex').toString('latin1');
    expect(await differencesAfter(['value-a', 'value-x'])).toEqual({ value: 1, hash: 1 });
    expect(await differencesAfter(['past-value', 'past-valuX'])).toEqual({ hash: 1 });
    expect(await differencesAfter(['key-a', 'key-c'])).toEqual({
      'key-missing': 1,
      'key-extra': 1,
      hash: 1,
    });
    expect(await differencesAfter(['key-a', 'key-b'])).toMatchObject({ 'key-count': 1 });
    expect(await differencesAfter([' \x02*\x07value-b', ' \x03*\x07value-b'])).toMatchObject({
      revisions: 1,
    });
    expect(await differencesAfter([field(6, lease), field(6, lease + 1n)])).toMatchObject({
      binding: 1,
    });
    expect(
      await differencesAfter(
        [field(1, lease), field(1, lease + 1n)],
        [rowKey(lease), rowKey(lease + 1n)],
      ),
    ).toEqual({ leases: 1 });
    // 3.4 does not tell its auth revision.
    expect(await differencesAfter(['alice', 'alicx'])).toEqual(
      release === '3.4' ? {} : { users: 1 },
    );

    await write(cluster, 'del', 'key-a');
    await cluster.etcdctl(['lease', 'grant', '900']);
    await cluster.etcdctl(['user', 'add', 'bob:password']);
    const later = { ...equal, leases: 'not-confirmed', users: 'not-confirmed' };
    expect(await compare(file, client)).toMatchObject({ ...later, hash: 'equal' });
    expect(await compare(file, client, 'watch')).toMatchObject({ ...later, hash: 'not-confirmed' });
  });

  test('a compaction during the comparison skips only the keys that have changed', async () => {
    await using cluster = await EtcdCluster.start({ programs });
    using client = connect(cluster);
    await fill({ endpoints: cluster.endpoints, from: 0, to: 3_000 }, number => `value-${number}.`);
    const file = await altered(await save(cluster), ['value-2997.', 'wrong-2997.']);
    const range = client.range.bind(client);
    let pages = 0;
    vi.spyOn(client, 'range').mockImplementation(async request => {
      if (request.count_only !== true && ++pages === 2) {
        await write(cluster, 'put', 'new', 'value');
        await write(cluster, 'put', bulkKey(2_998), 'changed');
        await cluster.etcdctl(['compact', `${await write(cluster, 'del', bulkKey(2_999))}`]);
      }
      return await range(request);
    });
    const found = await compare(file, client, 'watch');
    expect(found).toMatchObject({ compared_keys: 2_998, skipped_keys: 2 });
    expect(found.differences).toEqual({ value: 1 });
    expect(await compare(file, client)).toMatchObject({
      result: 'not-confirmed',
      reason: expect.stringContaining('the primary compacted revision 31'),
    });
  });
});

test('a restored primary is not confirmed below the revision, and matches the hash after a revision bump', async () => {
  const programs = await binariesFor('3.6');
  await using old = await EtcdCluster.start({ programs });
  await write(old, 'put', 'a', 'value');
  const backup = await save(old);
  await using restored = await EtcdCluster.start({
    programs,
    prepare: async members => {
      for (const { name, peerUrl, dataDir } of members)
        await promisify(execFile)(programs.etcdutl ?? '', [
          ...['snapshot', 'restore', backup, `--name=${name}`, `--data-dir=${dataDir}`],
          ...[`--initial-cluster=${name}=${peerUrl}`, `--initial-advertise-peer-urls=${peerUrl}`],
          ...['--bump-revision=1000', '--mark-compacted'],
        ]);
    },
  });
  await write(restored, 'put', 'b', 'value');
  const file = await save(restored);
  using client = connect(restored);
  expect(await compare(file, client)).toMatchObject({ result: 'equal', hash: 'equal' });
  using behind = connect(old);
  expect(await compare(file, behind)).toMatchObject({
    result: 'not-confirmed',
    reason: expect.stringContaining('may have been restored'),
  });
});
