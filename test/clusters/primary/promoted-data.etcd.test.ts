// @module-tag ci
// @module-tag data-safety

import { cp, lstat, rename, rm } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { until } from '../../kit/until.ts';
import { REHEARSE, run, startPair } from '../../replication/rehearsal-kit.ts';

type Pair = Awaited<ReturnType<typeof startPair>>;

const FAILOVER = ['promote', '--accept-loss'];
const FAILBACK = ['failback', '--yes'];
const GET_RECORDS = ['get', '--prefix', '__etcd_syncer__/primary/'];

async function replicating(mode = 'replica'): Promise<Pair> {
  const pair = await startPair([`--mode=${mode}`, '--after-promote']);
  await run(pair.source, 'put a 1');
  pair.syncer.start();
  await pair.syncer.caughtUp();
  return pair;
}

/** Runs the confirmation that a refused failback asks for. */
async function confirmAsAdvised({ command }: Pair): Promise<void> {
  const refusal = await command([...FAILBACK, '--common-revision=0'], 3);
  const [advice = ''] = /promote --confirm-primary=\w+ --cluster-id=\w+/.exec(refusal) ?? [];
  expect(advice, refusal).not.toBe('');
  await command(advice.split(' '));
}

/** Restarts the service with the data directory as it was before `missed`. */
async function sleepThrough({ syncer }: Pair, missed: () => Promise<unknown>): Promise<void> {
  const copy = `${syncer.dataDir}.old`;
  await syncer.kill();
  await cp(syncer.dataDir, copy, {
    recursive: true,
    filter: async path => !(await lstat(path)).isSocket(),
  });
  await missed();
  await rm(syncer.dataDir, { recursive: true });
  await rename(copy, syncer.dataDir);
  syncer.start();
}

test('an erased promoted cluster gets no record, and does not replace the old source', async () => {
  await using pair = await replicating();
  const { source, standby, syncer, command } = pair;
  const member = standby.members[0]!;
  await command(FAILOVER);
  await syncer.kill();
  await member.stop('SIGKILL');
  await rm(member.dataDir, { recursive: true });
  member.start();
  await standby.ready();
  await run(standby, 'put other 1', 'put other 2', 'put other 3');
  syncer.start();
  await syncer.until(({ primary_record }) => primary_record?.problem !== undefined);
  expect(await standby.etcdctl(GET_RECORDS)).toBe('');

  await confirmAsAdvised(pair);
  expect(await command(FAILBACK, 3)).toContain('erased or restored');
  expect(await source.etcdctl(['get', 'a'])).toBe('a\n1\n');
  await command([...FAILBACK, '--common-revision=0']);
});

test('a released standby gets no record from an instance that has missed the release', async () => {
  await using pair = await replicating();
  await sleepThrough(pair, () => pair.command(['leave', '--release-standby']));
  await pair.syncer.until(({ primary_record }) => primary_record?.problem !== undefined);
  expect(await pair.standby.etcdctl(GET_RECORDS)).toBe('');
  expect(await pair.command([...FAILBACK, '--common-revision=0'], 3)).toContain('released');
});

test('an empty data directory at a reversed pair waits for the standby', async () => {
  await using pair = await replicating();
  const { source, syncer, command } = pair;
  await command(['switchover', '--yes']);
  await syncer.kill();
  await rm(syncer.dataDir, { recursive: true });
  await source.members[0]?.stop('SIGKILL');
  syncer.start();
  await until(() => syncer.output.includes('has been promoted'), 'the advice');
  const refusal = await command([...FAILOVER, '--dry-run'], 3);
  expect(refusal).toContain('once both clusters respond');
  expect(refusal).not.toContain('--standby-only');
});

test("a failover during a rehearsal reports the time of the source's last writes", async () => {
  await using pair = await replicating();
  const { source, syncer, command } = pair;
  await command(REHEARSE);
  const lateMs = Date.now() + 6_000;
  await syncer.until(({ caught_up_at = '' }) => Date.parse(caught_up_at) > lateMs + 6_000);
  await source.members[0]?.stop('SIGKILL');
  await command(FAILOVER);
  const { detail = '' } = (await syncer.status()).overview?.standby_data ?? {};
  expect(Date.parse(/until (\S+),/.exec(detail)?.[1] ?? ''), detail).toBeGreaterThan(lateMs);
});

test('a mirror that has missed a failback offers no failover in the old direction', async () => {
  await using pair = await replicating('mirror');
  const { syncer, command } = pair;
  await sleepThrough(pair, async () => {
    syncer.start();
    await syncer.caughtUp();
    await command(FAILOVER);
    await command(FAILBACK);
    await syncer.caughtUp();
    await syncer.kill();
  });
  const answers = new Set<string | undefined>();
  await syncer.until(({ direction, failover }) => {
    if (direction === undefined) answers.add(failover?.answer);
    return direction !== undefined;
  });
  expect(answers).not.toContain('yes');
});
