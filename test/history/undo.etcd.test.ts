// @module-tag ci
// @module-tag data-safety

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { bulkKey, fill } from '../kit/bulk.ts';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { readContents } from '../kit/compare.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { Program } from '../kit/program.ts';
import { until } from '../kit/until.ts';
import { fail, listed, skip, startRestored, succeed, untilRecorded, write } from './commands.ts';

const programs = await binariesFor('3.6');

test('undo takes back each kind of write, and leaves alone what has changed since', async () => {
  const syncerArgs = ['--history-retention=1h'];
  await using pair = await Pair.start({ source: programs, destination: programs, syncerArgs });
  const { source, syncer } = pair;
  syncer.start();
  await untilRecorded(syncer);
  const grant = async () => (await source.etcdctl(['lease', 'grant', '600'])).split(' ')[1] ?? '';
  const [live, ended] = [await grant(), await grant()];
  for (const key of ['z', 'a', 'recreated', 'deleted-again'])
    await write(source, 'put', `/app/${key}`, 'good');
  await write(source, 'put', '/app/leased', 'good', `--lease=${live}`);
  await write(source, 'put', '/app/expired', 'good', `--lease=${ended}`);
  await write(source, 'put', '/config', 'good');
  await untilRecorded(syncer);
  const goodTime = new Date().toISOString();
  const good = await readContents(source.endpoints);

  const from = await write(source, 'del', '--prefix', '/app/');
  await write(source, 'put', '/config', 'bad');
  await write(source, 'put', '/innocent', 'stays');
  const to = await write(source, 'put', '/app/junk\n\u001b', 'bad');
  await source.etcdctl(['lease', 'revoke', ended]);
  await write(source, 'put', '/app/recreated', 'newer');
  await write(source, 'put', '/app/deleted-again', 'newer');
  const last = await write(source, 'del', '/app/deleted-again');
  await source.etcdctl(['compact', `${last}`]);
  await untilRecorded(syncer);

  const input = `--data-dir=${syncer.dataDir}`;
  const deletes = await succeed(
    'history',
    input,
    `--since=${goodTime}`,
    '--deletes',
    '--match=/*/z',
  );
  expect(deletes).toMatch(
    new RegExp(`revision ${from} .*Z  delete-range .*\\n    delete "/app/z"\\n1 entry listed`),
  );
  const undo = ['undo', input, `--revisions=${from}..${to}`, '--prefix=/app/', '--match=/config'];
  expect(await fail(...undo, `--endpoints=${pair.destination.endpoints}`, '--apply')).toContain(
    'HISTORY_OTHER_CLUSTER',
  );
  undo.push(`--endpoints=${source.endpoints}`);
  expect((await succeed(...undo)).split('\n').slice(1, 9)).toEqual([
    '  restore "/app/z"',
    '  restore "/app/a"',
    `  skip    "/app/recreated" (changed since, in revision ${last - 2})`,
    `  skip    "/app/deleted-again" (changed since, in revision ${last})`,
    '  restore "/app/leased"',
    '  skip    "/app/expired" (lease has ended)',
    '  revert  "/config"',
    '  delete  "/app/junk\\x0a\\x1b"',
  ]);
  expect(await write(source, 'get', 'any')).toBe(last);

  expect(await skip(...undo, '--apply')).toContain('3 restored, 1 reverted, 1 deleted');
  expect(await skip(...undo, '--apply')).toContain('5 left alone (already as before)');
  expect(await write(source, 'get', 'any')).toBe(last + 1);
  expect((await source.etcdctl(['get', '--prefix', '/'])).split('\n').join(' ')).toBe(
    '/app/a good /app/leased good /app/recreated newer /app/z good /config good /innocent stays ',
  );
  expect(await source.etcdctl(['lease', 'timetolive', '--keys', live])).toContain('/app/leased');
  expect(await pair.settledDifferences()).toEqual([]);

  await using restored = await startRestored(programs, [input, `--time=${goodTime}`], {
    isBumped: true,
  });
  expect(await readContents(restored.endpoints)).toEqual(good);
  expect(await write(restored, 'get', 'any')).toBeGreaterThan(last + 1);
});

nightlyTest('variant')("from a member's WAL, an undo that was killed can be repeated", async () => {
  await using source = await EtcdCluster.start({ programs });
  // Each of Kubernetes' objects gets a revision of its own.
  await fill({ endpoints: source.endpoints, from: 0, to: 1_500 }, number => `k8s\0${number}`);
  const good = await readContents(source.endpoints);
  const revision = await write(source, 'del', '--prefix', '');
  const input = `--from-wal=${source.members[0]?.dataDir}`;
  const undo = [
    'undo',
    input,
    `--revisions=${revision}`,
    `--endpoints=${source.endpoints}`,
    '--apply',
  ];
  const workDir = source.members[0]?.dataDir ?? '';
  await using killed = new Program([...undo, `--work-dir=${workDir}`]);
  await until(async () => (await write(source, 'get', 'any')) > revision, 'the first write');
  await killed.kill();
  await succeed(...undo, `--work-dir=${workDir}`);
  expect(readdirSync(workDir)).toEqual(['member']);
  expect(await readContents(source.endpoints)).toEqual(good);
  expect(await write(source, 'get', bulkKey(0))).toBe(revision + 1_500);

  // etcd would take this for a torn write, and drop everything after it.
  await source.members[0]?.stop();
  const wal = join(workDir, 'member/wal/0000000000000000-0000000000000000.wal');
  writeFileSync(wal, readFileSync(wal).fill(0, 16_384, 20_480));
  expect(await fail('history', input, '--deletes')).toContain(`${wal}: zeros at byte 16384`);
});

nightlyTest('variant')(
  'undo works and exits although its first TLS endpoint is frozen',
  async () => {
    using certs = new CertificateFolder();
    const authority = await Authority.create('source');
    const ca = certs.write('ca.crt', authority.pem);
    const { cert, key } = await certs.issue(authority, 'server', { name: 'server' });
    await using source = await EtcdCluster.start({
      programs,
      size: 3,
      tls: { client: [`--cert-file=${cert}`, `--key-file=${key}`] },
      ctlFlags: [`--cacert=${ca}`],
    });
    await write(source, 'put', 'key', 'good');
    const revision = await write(source, 'del', 'key');
    // A WAL records a commit only with the next entry.
    await write(source, 'put', 'next', 'x');
    const leader = await source.leader();
    const frozen = source.members.find(member => member !== leader);
    frozen?.signal('SIGSTOP');

    await succeed(
      'undo',
      `--from-wal=${leader.dataDir}`,
      `--revisions=${revision}`,
      `--endpoints=${frozen?.clientUrl},${leader.clientUrl}`,
      `--source-cacert=${ca}`,
      '--apply',
    );
    expect(await source.etcdctl(['get', 'key'], undefined, [leader.clientUrl])).toBe('key\ngood\n');
  },
);

test('a WAL of 3.4 shows users, values on request, and no password', async () => {
  await using source = await EtcdCluster.start({ programs: await binariesFor('3.4') });
  await source.etcdctl(['user', 'add', 'root:hunter2']);
  await source.etcdctl(['auth', 'enable']);
  await write(source, 'put', 'key', 'top-secret', '--user=root:hunter2');
  const input = `--from-wal=${source.members[0]?.dataDir}`;
  expect(await succeed('history', input)).not.toContain('top-secret');
  const text = await succeed('history', input, '--values');
  expect(text).toMatch(/user-add "root".*user "root" {2}put.*"key" = "top-secret"/s);
  expect(text).not.toMatch(/hunter2|\$2[ab]\$/);
});

test('the WAL of a restored cluster needs a backup of that cluster, or the one it began with', async () => {
  await using first = await EtcdCluster.start({ programs });
  const firstDir = first.members[0]?.dataDir ?? '';
  await write(first, 'put', 'inherited', 'x');
  await using second = await startRestored(programs, [
    `--from-wal=${firstDir}`,
    '--revision=latest',
  ]);
  await write(second, 'put', 'own', 'y');
  const [origin, own] = [join(firstDir, 'first.db'), join(firstDir, 'second.db')];
  await first.etcdctl(['snapshot', 'save', origin]);
  await second.etcdctl(['snapshot', 'save', own]);
  const revision = await write(second, 'del', 'inherited');

  const input = `--from-wal=${second.members[0]?.dataDir}`;
  expect(await fail('history', input)).toContain('begins with a restored backup');
  const deleted = { type: 'delete', key: 'inherited', value_base64: btoa('x') };
  expect(await listed(input, `--snapshot=${own}`, '--values')).toContainEqual(
    expect.objectContaining({ ...deleted, revision }),
  );
  const bumped = [input, `--snapshot=${origin}`, '--bump-revision=1000', '--values'];
  expect(await listed(...bumped)).toContainEqual(
    expect.objectContaining({ ...deleted, revision: revision + 1_000 }),
  );
});
