// @module-tag ci
// @module-tag data-safety

import { cpSync, rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { availableReleases } from '../kit/binaries.ts';
import { forEachKey } from '../kit/bulk.ts';
import { MAIN } from '../kit/main-file.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { runCommand } from '../kit/run-command.ts';
import { expectStop } from './bad-input-helpers.ts';

// Use the newest release: a 3.7 leader crashes if a learner acknowledges entries that the leader
// does not have.
const release = (await availableReleases()).at(-1);
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');
const both = { source: release, destination: release };

/** Waits for replication to catch up, then stops the source's only member and copies its disk. */
async function replicateAndBackUp({ source, syncer }: Pair) {
  const [member] = source.members;
  if (member === undefined) throw new Error('no member');
  const backup = `${member.dataDir}.backup`;
  syncer.start();
  await syncer.caughtUp();
  await member.stop();
  cpSync(member.dataDir, backup, { recursive: true });
  return { member, backup };
}

test("when the source's disk is rolled back, replication stops and the source keeps running", async () => {
  await using pair = await Pair.start({ ...both, syncerArgs: ['--log-max-size=2MiB'] });
  const { source, syncer } = pair;
  const { member, backup } = await replicateAndBackUp(pair);
  member.start();
  await source.ready();
  // These writes trim the local log past the backup, so no entry is left to compare.
  const value = 'x'.repeat(100_000);
  await forEachKey({ endpoints: source.endpoints, from: 0, to: 60 }, client =>
    client.put('large').value(value).exec(),
  );
  expect(await pair.settledDifferences()).toEqual([]);
  await syncer.kill('SIGTERM');
  syncer.start();
  await syncer.caughtUp();
  await member.stop('SIGKILL');
  rmSync(member.dataDir, { recursive: true });
  cpSync(backup, member.dataDir, { recursive: true });
  member.start();
  await expectStop(syncer, 'SOURCE_HISTORY_DIVERGED');
  // The source stays refused after it has written more entries than it lost, in the same term, even
  // across a restart of etcd-syncer.
  await forEachKey({ endpoints: source.endpoints, from: 0, to: 200 }, client =>
    client.put('written').value('anew').exec(),
  );
  syncer.start();
  await expectStop(syncer, 'SOURCE_HISTORY_DIVERGED');
  expect(await pair.destination.etcdctl(['get', 'written'])).toBe('');
  expect(member.condition).toBe('running');
  // The standby can still be promoted, and the report names the divergence.
  const promote = [
    MAIN,
    'promote',
    `--data-dir=${syncer.dataDir}`,
    `--http-listen=${syncer.httpAddress}`,
  ];
  const endpointFlags = [
    `--source-endpoints=${source.endpoints.join()}`,
    `--dest-endpoints=${pair.destination.endpoints.join()}`,
  ];
  await expect(runCommand(process.execPath, [...promote, ...endpointFlags])).rejects.toThrow(
    'exit code 3',
  );
  const output = await runCommand(process.execPath, [
    ...promote,
    ...endpointFlags,
    '--accept-loss',
  ]);
  expect(output).toContain('the standby has the earlier history');
  expect(output).not.toContain('no writes were lost');
});

nightlyTest('variant')(
  'a rollback is also detected when it takes the source back to an earlier term',
  async () => {
    await using pair = await Pair.start(both);
    const { source, syncer } = pair;
    const { member, backup } = await replicateAndBackUp(pair);
    for (let starts = 0; starts < 2; starts += 1) {
      member.start();
      await source.ready();
      await source.etcdctl(['put', 'lost', String(starts)]);
      expect(await pair.settledDifferences()).toEqual([]);
      await member.stop();
    }
    rmSync(member.dataDir, { recursive: true });
    cpSync(backup, member.dataDir, { recursive: true });
    member.start();
    await expectStop(syncer, 'SOURCE_HISTORY_DIVERGED');
    expect(member.condition).toBe('running');
  },
);
