// @module-tag ci
// @module-tag data-safety

import { readFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { replaceInFile } from '../kit/damage.ts';
import { firstRelease, nightlyTest } from '../kit/nightly.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import { bulkReadsAt } from '../kit/source-load.ts';
import { command } from './kit/operator.ts';

const BY_HASH = 'compared by their hash';

function check(pair: ReplicaPair, ...flags: string[]) {
  const clusters = [
    `--source-endpoints=${pair.source.endpoints}`,
    `--dest-endpoints=${pair.members[0]?.clientUrl}`,
  ];
  return command(pair, 'check', '--mode=replica', ...clusters, ...flags);
}

test.for(firstRelease(['3.6', '3.5', '3.7'] as const))(
  'compares hashes at a follower of etcd %s, and reads the keys to name a difference',
  async line => {
    await using pair = await ReplicaPair.start({
      programs: await binariesFor(line),
      sourceSize: 3,
    });
    const { source, syncer, members } = pair;
    await source.etcdctl(['put', 'key', 'the right value']);
    await source.etcdctl(['lease', 'grant', '600']);
    await source.etcdctl(['role', 'add', 'reader']);
    syncer.start();
    await syncer.caughtUp();
    const leader = { endpoints: [(await source.leader()).clientUrl] };
    const before = await bulkReadsAt(leader);
    const equal = await check(pair, '--yes');
    expect(equal.code, equal.output).toBe(0);
    expect(equal.output).toContain(BY_HASH);
    expect(equal.output).toContain('1 key, 1 value, 1 lease, 0 users and 1 role');
    expect(await bulkReadsAt(leader)).toEqual(before);

    // A member caches the hash of a compaction, which says nothing about its data now.
    await source.etcdctl(['compact', '--physical', '2']);
    await pair.untilEqual();
    expect((await check(pair, '--yes')).output).toContain(BY_HASH);
    await members[0]?.stop();
    replaceInFile(
      join(members[0]?.dataDir ?? '', 'member/snap/db'),
      'the right value',
      'the wrong value',
    );
    members[0]?.start();
    const different = await check(pair, '--yes');
    expect(different.code, different.output).toBe(1);
    expect(different.output).toMatch(/value {2}key {2}primary: 15 bytes/);
  },
);

nightlyTest('variant')('pauses the writes of a single member only if asked to', async () => {
  await using pair = await ReplicaPair.start({ programs: await binariesFor('3.6') });
  await pair.source.etcdctl(['put', 'key', 'value']);
  pair.syncer.start();
  await pair.syncer.caughtUp();
  const before = await bulkReadsAt(pair.source);
  expect(await check(pair)).toMatchObject({
    code: 0,
    output: expect.not.stringContaining(BY_HASH),
  });
  expect(await bulkReadsAt(pair.source)).toEqual(before);
  const asked = await check(pair, '--yes');
  expect(asked).toMatchObject({ code: 0, output: expect.stringContaining(BY_HASH) });
  expect((await check(pair, '--yes', '--sample=5')).output).toContain('CONFIG_INVALID');
});

/** Resolves once every member has the compaction's hash. */
async function compact(pair: ReplicaPair): Promise<void> {
  const { header } = JSON.parse(await pair.source.etcdctl(['put', 'filler', 'x', '-w', 'json']));
  await pair.source.etcdctl(['compact', '--physical', String(header.revision)]);
  const isCached = new RegExp(`"storing new hash","hash":\\d+,"revision":${header.revision},`);
  for (const member of pair.members) await expect.poll(() => member.log()).toMatch(isCached);
}

async function startCompared(line: '3.5' | '3.6' | '3.7', size = 1): Promise<ReplicaPair> {
  const pair = await ReplicaPair.start({ programs: await binariesFor(line), size });
  await pair.source.etcdctl(['put', 'key', 'the right value']);
  pair.syncer.start();
  await pair.syncer.until(({ verdict }) => verdict?.state === 'good');
  return pair;
}

nightlyTest('variant').for(firstRelease(['3.6', '3.5', '3.7'] as const))(
  'check and a switchover make no member of etcd %s hash its keys',
  async line => {
    await using pair = await startCompared(line);
    const standby = { endpoints: pair.members.map(({ clientUrl }) => clientUrl) };
    const reads = () => Promise.all([bulkReadsAt(pair.source), bulkReadsAt(standby)]);
    const before = await reads();
    expect(await check(pair)).toMatchObject({ code: 0 });
    expect(await command(pair, 'switchover', '--dry-run')).toMatchObject({ code: 0 });
    expect(await reads()).toEqual(before);
  },
);

/** The member keeps running, and so keeps its hashes. It reads the file through a shared mapping. */
async function damage(dataDir: string, text: string): Promise<void> {
  const database = join(dataDir, 'member/snap/db');
  await expect.poll(() => readFileSync(database).includes(text)).toBe(true);
  await using file = await open(database, 'r+');
  for (const { index } of readFileSync(database, 'latin1').matchAll(new RegExp(text, 'g')))
    await file.write('THE', index);
}

test('check finds a value that is damaged at only the last member of the standby', async () => {
  await using pair = await startCompared('3.6', 3);
  const checkAll = (...flags: string[]) =>
    check(pair, `--dest-endpoints=${pair.members.map(({ clientUrl }) => clientUrl)}`, ...flags);
  await damage(pair.members[2]?.dataDir ?? '', 'the right value');
  const found = { code: 1, output: expect.stringMatching(/value {2}key /) };
  expect(await checkAll('--yes')).toMatchObject(found);
  await compact(pair);
  // Ten seconds later, the service would compare that hash itself, and stop leading the standby.
  await pair.syncer.kill();
  pair.syncer.start();
  await pair.syncer.caughtUp();
  const named = { code: 1, output: expect.stringContaining('standby member s2 has other data') };
  expect(await checkAll()).toMatchObject(named);
});

nightlyTest('variant')(
  'an old value that is damaged after a compaction is found by check, and stops a switchover',
  async () => {
    await using pair = await startCompared('3.6');
    await compact(pair);
    await damage(pair.members[0]?.dataDir ?? '', 'the right value');
    expect((await check(pair)).code).toBe(1);
    expect(await command(pair, 'switchover', '--yes')).toMatchObject({
      code: 3,
      output: expect.stringContaining('STANDBY_DIFFERS'),
    });
  },
);
