// @module-tag ci
// @module-tag data-safety

import { rm } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { TlsSource } from '../../../src/base/tls/tls.ts';
import { connectToMember } from '../../../src/clusters/member-client.ts';
import { decidePrimary, unseen } from '../../../src/clusters/primary/decide.ts';
import { readClusterView } from '../../../src/clusters/primary/read.ts';
import type { EtcdCluster } from '../../kit/cluster.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { Program } from '../../kit/program.ts';
import { run, startPair } from '../../replication/rehearsal-kit.ts';

const PREFIX = '__etcd_syncer__/';
const RECORDS = `--prefix ${PREFIX}primary/`;
const FAILOVER = ['promote', '--accept-loss'];
const WITH_READER = [
  'user add root:pw',
  'user add reader:pw',
  'role add reader',
  `role grant-permission reader read --prefix ${PREFIX}`,
  'user grant-role reader reader',
  'auth enable',
];

async function viewOf({ members }: EtcdCluster, user?: string) {
  const tls = await TlsSource.open({}, createLogger({ level: 'silent', format: 'json' }));
  using client = connectToMember(members[0]?.clientUrl ?? '', tls, {
    user,
    password: user && 'pw',
  });
  return await readClusterView(client, PREFIX).finally(() => tls.close());
}

/** Decides as a reader would that reaches only the configured destination. */
async function decideAt(standby: EtcdCluster, user?: string) {
  return decidePrimary({ source: unseen(), destination: await viewOf(standby, user) });
}

async function replicating(flag: string, ...commands: string[]) {
  const pair = await startPair([flag, '--after-promote']);
  await run(pair.source, 'put a 1', ...commands);
  pair.syncer.start();
  await pair.syncer.caughtUp();
  return { ...pair, standbyId: (await viewOf(pair.standby)).clusterId.toString(16) };
}

async function runSuggestion(text: string): Promise<void> {
  const [, line = ''] = /`etcd-syncer (promote --confirm-primary[^`]*)`/.exec(text) ?? [];
  await using program = new Program(line.split(' '));
  expect(await program.exited(), text + program.stderr).toBe(0);
}

test("a login that reads only the prefix recognizes a replica's standby", async () => {
  await using pair = await startPair([
    '--mode=replica',
    '--forward-writes',
    '--source-user=root:pw',
  ]);
  await run(pair.source, 'put a 1', ...WITH_READER);
  pair.syncer.start();
  await pair.syncer.caughtUp();
  const { clusterId: source } = await viewOf(pair.source, 'reader');
  expect((await viewOf(pair.standby, 'reader')).follows).toMatchObject([
    { source, state: 'following' },
  ]);
  await pair.command(['switchover', '--yes']);
  expect(await decideAt(pair.standby, 'reader')).toMatchObject({
    primary: 'destination',
    isOpen: true,
  });
});

nightlyTest('variant')(
  'status keeps a record that was lost, and says why a missing one cannot be written',
  async () => {
    await using pair = await replicating('--mode=replica');
    const { standby, syncer, command } = pair;
    const untilProblem = (text: string) =>
      syncer.until(({ primary_record }) => primary_record?.problem?.includes(text) === true);
    await command(FAILOVER);
    await syncer.until(({ primary_record }) => primary_record?.cause === 'promotion');
    await run(standby, `del ${RECORDS}`);
    await untilProblem('lost in a restore');
    const { primary_record: kept } = await syncer.status();
    expect(kept?.cause).toBe('promotion');
    await runSuggestion(kept?.problem ?? '');
    await syncer.until(({ primary_record }) => primary_record?.problem === undefined);

    await syncer.kill();
    await run(standby, `del ${RECORDS}`);
    // A service that remembers a record leaves its loss to the operator, and writes nothing.
    await rm(`${syncer.dataDir}/highest-epoch.json`);
    await standby.members[0]?.stop();
    standby.members[0]?.start(['--quota-backend-bytes=1']);
    syncer.start();
    await untilProblem('could not write the missing primary record');
  },
);

nightlyTest('variant')(
  'an unsafe failover of Kubernetes stays closed until it is confirmed',
  async () => {
    const writes = Array.from({ length: 20 }, () => 'put a 1');
    await using pair = await replicating(
      '--mode=mirror',
      'put /registry/pods/a k8s:enc:1',
      ...writes,
    );
    const { source, standby, syncer, command } = pair;
    await source.members[0]?.stop('SIGKILL');
    const failover = [...FAILOVER, '--bump-limit=0'];
    expect(await command([...failover, '--dry-run'])).toContain(
      'until you have stopped all API servers',
    );
    const output = await command(failover);
    expect(await decideAt(standby)).toMatchObject({ primary: 'destination', isOpen: false });
    // With a former partner's record, the lost cluster's ID no longer follows from the records.
    const roles = { primary: pair.standbyId, standby: '1' };
    const former = { format: 1, epoch: 1, ...roles, cause: 'promotion', open: true };
    await run(standby, `put ${PREFIX}primary/1-${pair.standbyId} ${JSON.stringify(former)}`);
    expect(output).not.toContain('Switch clients');
    await runSuggestion(/^Promoted\. First.*/m.exec(output)?.[0] ?? '');
    await syncer.until(({ promotion }) => !JSON.stringify(promotion).includes('is closed'));

    await run(standby, ...WITH_READER);
    expect(await decideAt(standby, 'reader')).toMatchObject({
      primary: 'destination',
      isOpen: true,
    });
  },
);
