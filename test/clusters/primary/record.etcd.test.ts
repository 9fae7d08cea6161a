// @module-tag ci
// @module-tag data-safety

import { rm } from 'node:fs/promises';
import { describe, expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { TlsSource } from '../../../src/base/tls/tls.ts';
import { connectToMember } from '../../../src/clusters/member-client.ts';
import { decidePrimary, unseen } from '../../../src/clusters/primary/decide.ts';
import { readClusterView } from '../../../src/clusters/primary/read.ts';
import { WOULD_CLOSE } from '../../../src/contract/promotion/issues.ts';
import type { EtcdCluster } from '../../kit/cluster.ts';
import { Program } from '../../kit/program.ts';
import { REHEARSE, revisionOf, run, startPair, UNDO } from '../../replication/rehearsal-kit.ts';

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
  const decide = async () =>
    decidePrimary({ source: await viewOf(pair.source), destination: await viewOf(pair.standby) });
  return { ...pair, decide, standbyId: (await viewOf(pair.standby)).clusterId.toString(16) };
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

test('status keeps a record that was lost, and says why a missing one cannot be written', async () => {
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
});

describe.each(['--mode=mirror', '--mode=replica'])('with %s', flag => {
  const isReplica = flag === '--mode=replica';

  test('a promotion and its undo raise the epoch, and a rehearsal does not', async () => {
    await using pair = await replicating(flag);
    const { source, syncer, command, decide, standbyId } = pair;
    await command(REHEARSE);
    expect(await decide()).toEqual({ primary: 'source', isOpen: true });
    await command(UNDO);
    await syncer.caughtUp();
    expect(await revisionOf(source)).toBe(2);

    await command(FAILOVER);
    const promoted = await decide();
    expect(promoted).toMatchObject({
      primary: 'destination',
      isOpen: true,
      record: { cause: 'promotion' },
    });
    await syncer.until(({ primary_record }) => primary_record?.cluster_id === standbyId);

    expect(await command([...UNDO, `--cluster-id=${standbyId}`])).not.toMatch(/Saved [1-9]/);
    const undone = decidePrimary({ source: await viewOf(source), destination: unseen() });
    expect(undone).toMatchObject({ primary: 'source', isOpen: true, record: { cause: 'undo' } });
    expect(undone.record?.epoch).toBeGreaterThan(promoted.record?.epoch ?? Infinity);
    await syncer.until(
      ({ primary_record, verdict }) =>
        primary_record?.cause === 'undo' && verdict?.state === 'good',
    );
    await command(['check']);
    await command(['promote', '--dry-run']);
  });

  if (!isReplica)
    test('a missing record is written, a conflict is shown, and the way back outranks a fast clock', async () => {
      await using pair = await replicating(flag);
      const { source, standby, syncer, command, decide, standbyId } = pair;
      await command(FAILOVER);
      await syncer.kill();
      // An earlier release wrote neither.
      await run(standby, `del ${RECORDS}`);
      await rm(`${syncer.dataDir}/highest-epoch.json`, { force: true });
      syncer.start();
      await syncer.until(({ primary_record }) => primary_record?.cluster_id === standbyId);

      const [key, value = ''] = (await standby.etcdctl(`get ${RECORDS}`.split(' '))).split('\n');
      const ahead = { ...JSON.parse(value), epoch: 2 * Date.now() };
      await run(standby, `put ${key} ${JSON.stringify(ahead)}`);
      await run(
        source,
        `put ${key} ${JSON.stringify({ ...ahead, primary: ahead.standby, standby: standbyId })}`,
      );
      await syncer.until(({ primary_record }) => primary_record?.conflict !== undefined);
      await runSuggestion((await syncer.status()).primary_record?.problem ?? '');

      expect(await command(['failback', '--yes'])).not.toMatch(/Saved [1-9]/);
      await syncer.caughtUp();
      expect(await decide()).toMatchObject({ primary: 'destination', isOpen: true });
      await syncer.until(({ primary_record }) => primary_record?.cause === 'confirmation');
      await command(isReplica ? ['switchover', '--yes'] : ['promote']);
      expect(await decide()).toMatchObject({ primary: 'source', isOpen: true });
    });

  if (isReplica)
    test('a return to the old primary needs --accept-loss, and ends with an undo', async () => {
      await using pair = await replicating(flag);
      const { source, standby, syncer, command, decide, standbyId } = pair;
      const sourceId = (await viewOf(source)).clusterId.toString(16);
      const confirm = ['promote', `--confirm-primary=${sourceId}`, `--cluster-id=${standbyId}`];
      await command(FAILOVER);
      await run(standby, 'put precious 1');
      await runSuggestion(await command(confirm, 3));
      expect(await command([...confirm, '--accept-loss', '--dry-run'])).toContain(
        'lacks the writes',
      );
      expect(await decide()).toMatchObject({ primary: 'destination' });

      await command([...confirm, '--accept-loss']);
      await run(source, 'put later 1');
      await syncer.kill();
      syncer.start();
      const undo = `promote --undo --cluster-id=${standbyId}`;
      await syncer.until(({ verdict }) => verdict?.action?.includes(undo) === true);
      const { overview } = await syncer.status();
      expect(overview?.primary.cluster).toBe('source');
      expect(await command([...UNDO, `--cluster-id=${standbyId}`])).toMatch(/Saved 1/);
      await syncer.caughtUp();
      await command(['check']);
    });

  if (!isReplica)
    test('clients can return to the old primary if the promoted cluster is lost', async () => {
      await using pair = await replicating(flag);
      const { source, standby, syncer, command, standbyId } = pair;
      const sourceId = (await viewOf(source)).clusterId.toString(16);
      const confirm = ['promote', `--confirm-primary=${sourceId}`, `--cluster-id=${standbyId}`];
      await command(FAILOVER);
      await syncer.until(({ primary_record }) => primary_record?.cause === 'promotion');
      await standby.members[0]?.stop('SIGKILL');
      expect(await command(confirm, 3)).toContain('may have later writes');
      await command([...confirm, '--accept-loss']);
      await syncer.until(({ verdict }) => verdict?.text.includes(' confirmed as ') === true);
    });

  for (const extra of isReplica ? [['--standby-only']] : [[]])
    test(`an unsafe failover ${extra} of Kubernetes stays closed until it is confirmed`, async () => {
      const writes = Array.from({ length: 20 }, () => 'put a 1');
      await using pair = await replicating(flag, 'put /registry/pods/a k8s:enc:1', ...writes);
      const { source, standby, syncer, command } = pair;
      await source.members[0]?.stop('SIGKILL');
      if (extra.length > 0) await syncer.kill();
      const unsafe = isReplica ? ['--keep-watches'] : ['--bump-limit=0'];
      const failover = [...FAILOVER, ...extra, ...unsafe];
      if (isReplica)
        expect(await command([...FAILOVER, ...extra, '--dry-run'])).not.toContain(WOULD_CLOSE.text);
      expect(await command([...failover, '--dry-run'])).toContain(WOULD_CLOSE.text);
      const output = await command(failover);
      expect(await decideAt(standby)).toMatchObject({ primary: 'destination', isOpen: false });
      // With a former partner's record, the lost cluster's ID no longer follows from the records.
      const roles = { primary: pair.standbyId, standby: '1' };
      const former = { format: 1, epoch: 1, ...roles, cause: 'promotion', open: true };
      await run(standby, `put ${PREFIX}primary/1-${pair.standbyId} ${JSON.stringify(former)}`);
      expect(output).not.toContain('Switch clients');
      await runSuggestion(/^Promoted\. First.*/m.exec(output)?.[0] ?? '');
      if (syncer.isRunning)
        await syncer.until(({ promotion }) => !JSON.stringify(promotion).includes('is closed'));

      await run(standby, ...WITH_READER);
      expect(await decideAt(standby, 'reader')).toMatchObject({
        primary: 'destination',
        isOpen: true,
      });
    });
});

test("a mirror's dry run predicts a closed record, and a script is not asked", async () => {
  const writes = Array.from({ length: 20 }, () => 'put /registry/namespaces/default 1');
  await using pair = await replicating('--mode=mirror', ...writes);
  expect(await pair.command(['promote', '--dry-run'])).not.toContain(WOULD_CLOSE.text);
  expect(await pair.command(['promote', '--dry-run', '--bump-limit=0'])).toContain(
    WOULD_CLOSE.text,
  );
  const id = (await pair.source.etcdctl(['lease', 'grant', '8'])).split(' ')[1];
  await run(pair.source, `put /registry/masterleases/10.0.0.1 v --lease=${id}`);
  const output = await pair.command(['promote', '--bump-limit=0']);
  expect(output).toMatch(/leases +1 gone/);
  expect(output).not.toMatch(/Switch clients|not renewed/);
});
