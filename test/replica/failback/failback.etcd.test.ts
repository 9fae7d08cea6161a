// @module-tag ci
// @module-tag data-safety

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import type { FailbackStatus, SavedData } from '../../../src/status/switchover-status.ts';
import { SnapshotFile } from '../../../src/storage/snapshot/snapshot-file.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { ReplicaPair, type ReplicaPairOptions } from '../../kit/replica-pair.ts';
import { until } from '../../kit/until.ts';
import { command, succeed } from '../kit/operator.ts';

/* A is the configured source, and B is the configured standby. */

const programs = await binariesFor('3.6');

async function startPair(options: Partial<ReplicaPairOptions> = {}): Promise<ReplicaPair> {
  const pair = await ReplicaPair.start({ programs, ...options });
  await pair.source.etcdctl(['put', 'shared', '1']);
  await pair.source.etcdctl(['put', 'deleted-at-a', '1']);
  return pair;
}

async function replicate(pair: ReplicaPair, args: readonly string[] = []): Promise<void> {
  pair.syncer.start(args);
  await pair.syncer.caughtUp();
  await pair.untilEqual();
}

async function failBack(pair: ReplicaPair, ...args: string[]): Promise<SavedData> {
  return JSON.parse(await succeed(pair, 'failback', '--yes', '--json', ...args)).failback.saved;
}

async function post(pair: ReplicaPair, path: string, body = {}) {
  const response = await fetch(`http://${pair.syncer.httpAddress}/v1/${path}`, {
    method: 'POST',
    headers: { authorization: 'Bearer a-token-of-the-tests', connection: 'close' },
    body: JSON.stringify(body),
  });
  return JSON.parse(await response.text());
}

async function begin(pair: ReplicaPair): Promise<void> {
  const overwrite = (await post(pair, 'failback/check')).old_source.cluster_id;
  expect(await post(pair, 'failback', { overwrite })).toMatchObject({ step: 'adopting' });
}

async function untilStep(pair: ReplicaPair, step: FailbackStatus['step']): Promise<void> {
  await pair.syncer.until(({ switchover }) => switchover?.failback?.step === step);
}

/** Promotes B while A is down. Then A returns, and accepts writes until B has had one. */
async function failOver(pair: ReplicaPair, writeAtA?: () => Promise<void>): Promise<void> {
  await Promise.all(pair.source.members.map(member => member.stop('SIGKILL')));
  await succeed(pair, 'promote', '--accept-loss');
  for (const member of pair.source.members) member.start();
  await pair.source.leader();
  await pair.source.etcdctl(['put', 'only-a', 'a']);
  await writeAtA?.();
  await pair.ctl(['put', 'only-b', 'b']);
}

function changesOf({ folder }: SavedData) {
  const lines = readFileSync(join(folder, 'changes.jsonl'), 'utf8').split('\n').slice(0, -1);
  return lines.map(line => JSON.parse(line));
}

/** A follows B, has lost its own writes, and forwards new ones. */
async function expectFollowing(pair: ReplicaPair, count = 1): Promise<void> {
  await pair.syncer.caughtUp();
  await pair.source.etcdctl(['put', 'forwarded', String(count)]);
  await pair.untilEqual();
  expect(await pair.source.etcdctl(['get', 'only-', '--prefix'])).toBe('only-b\nb\n');
  const { switchover, promotion } = await pair.syncer.status();
  expect({ count: switchover?.count, promotion }).toEqual({ count });
}

test.concurrent('saves the writes that only A has, and allows a switchover back', async () => {
  await using pair = await startPair({ sourceSize: 3 });
  await replicate(pair);
  expect((await command(pair, 'failback', '--yes')).output).toMatch(
    /FAILBACK_REFUSED.*etcd-syncer switchover/,
  );
  let lease: string | undefined;
  await failOver(pair, async () => {
    lease = /lease 0*(\w+)/.exec(await pair.source.etcdctl(['lease', 'grant', '600']))?.[1];
    await pair.source.etcdctl(['put', 'leased', 'x', `--lease=${lease}`]);
    await pair.source.etcdctl(['del', 'deleted-at-a']);
  });
  const client = new Etcd3({ hosts: pair.source.endpoints[0] ?? '' });
  using _ = { [Symbol.dispose]: () => client.close() };
  const watch = await client.watchClient.watch();
  const responses: { created: boolean; canceled: boolean }[] = [];
  watch.on('error', () => undefined).on('data', response => responses.push(response));
  watch.write({ create_request: { key: Buffer.from('only-a') } });
  await until(() => responses.length > 0, 'the watch');

  const unconfirmed = await command(pair, 'failback');
  expect(unconfirmed.output).toMatch(
    /Promoted: .*at revision \d+\n.*saves and overwrites the old primary.*add --yes/s,
  );
  const saved = await failBack(pair);
  expect(changesOf(saved)).toEqual([
    {
      revision: 4,
      type: 'put',
      key: 'only-a',
      key_base64: btoa('only-a'),
      value_base64: btoa('a'),
      lease: '0',
    },
    {
      revision: 5,
      type: 'put',
      key: 'leased',
      key_base64: btoa('leased'),
      value_base64: btoa('x'),
      lease,
    },
    { revision: 6, type: 'delete', key: 'deleted-at-a', key_base64: btoa('deleted-at-a') },
  ]);
  expect(saved).toMatchObject({ changes: 3, leases: 1, users: 0, roles: 0, cancels_watches: true });
  await until(() => responses.some(({ canceled }) => canceled), 'the watch to be cancelled');
  await expectFollowing(pair);

  await succeed(pair, 'switchover', '--yes');
  await expectFollowing(pair, 2);
  const modes = readdirSync(saved.folder).map(name => statSync(join(saved.folder, name)).mode);
  expect(new Set(modes.map(mode => mode & 0o777))).toEqual(new Set([0o600]));
  await using snapshot = await SnapshotFile.open(join(saved.folder, 'snapshot.db'));
  expect(snapshot.meta.revision).toBe(6);
});

nightlyTest('variant').concurrent(
  'resumes after a SIGKILL at each step, with auth',
  async ({ expect }) => {
    await using pair = await startPair({ ctlFlags: ['--user=root:secret'] });
    await pair.source.etcdctl(['user', 'add', 'root:secret']);
    await pair.source.etcdctl(['auth', 'enable']);
    const login = ['--source-user=root', `--source-password-file=${pair.secretFile('secret')}`];
    await replicate(pair, login);
    await failOver(pair);
    await pair.source.etcdctl(['role', 'add', 'only-a']);
    const restart = async (): Promise<void> => {
      await pair.syncer.kill();
      pair.members[0]?.signal('SIGCONT');
      pair.syncer.start(login);
    };
    await begin(pair);
    await restart();
    await untilStep(pair, 'fencing');
    await restart();
    await untilStep(pair, 'fencing');
    // Saving and seeding both need B, so they wait while it is stopped.
    pair.members[0]?.signal('SIGSTOP');
    await untilStep(pair, 'saving');
    expect((await pair.syncer.status()).verdict?.text).toContain('A failback is in progress');
    const metrics = () => pair.syncer.get('/metrics');
    await expect.poll(metrics).toMatch(/^etcd_syncer_switchover_step\{step="saving"\} 1$/m);
    await expect.poll(metrics).not.toMatch(/^etcd_syncer_switchover_step_seconds 0$/m);
    await restart();
    await untilStep(pair, 'seeding');
    pair.members[0]?.signal('SIGSTOP');
    expect(await post(pair, 'failback/abort')).toMatchObject({ code: 'FAILBACK_REFUSED' });
    await restart();
    await untilStep(pair, 'completed');
    const saved = (await pair.syncer.status()).switchover?.failback?.saved;
    expect(saved).toMatchObject({ changes: 1, users: 0, roles: 1 });
    await expectFollowing(pair);
    await restart();
    await expectFollowing(pair);
  },
);

nightlyTest('variant').concurrent('--abort releases A, before and after the fence', async () => {
  await using pair = await startPair();
  await replicate(pair);
  await failOver(pair);
  const expectReleased = async (): Promise<void> => {
    await untilStep(pair, 'rolled-back');
    const voters = (await pair.source.etcdctl(['member', 'list'])).match(/, false$/gm);
    expect(voters).toHaveLength(1);
    expect(await pair.source.etcdctl(['get', 'only-', '--prefix'])).toBe('only-a\na\n');
    expect(readdirSync(pair.syncer.dataDir).join()).not.toContain('failback-');
    expect((await pair.syncer.status()).phase).toBe('promoted');
  };
  await begin(pair);
  pair.source.members[0]?.signal('SIGSTOP');
  expect(await post(pair, 'switchover/check')).toMatchObject({ code: 'FAILBACK_UNDER_WAY' });
  const aborting = succeed(pair, 'failback', '--abort');
  await untilStep(pair, 'rolling-back');
  pair.source.members[0]?.signal('SIGCONT');
  await aborting;
  await expectReleased();

  await begin(pair);
  await untilStep(pair, 'fencing');
  pair.members[0]?.signal('SIGSTOP');
  await untilStep(pair, 'saving');
  expect(await post(pair, 'failback/abort')).toMatchObject({ step: 'rolling-back' });
  pair.members[0]?.signal('SIGCONT');
  await expectReleased();
});

test.concurrent('saves v2 keys, and marks the deletions of leased keys', async () => {
  await using pair = await startPair({
    programs: await binariesFor('3.5'),
    sourceFlags: ['--enable-v2'],
  });
  const putLeased = async (key: string): Promise<string> => {
    const lease = /lease 0*(\w+)/.exec(await pair.source.etcdctl(['lease', 'grant', '600']))?.[1];
    await pair.source.etcdctl(['put', key, 'x', `--lease=${lease}`]);
    return String(lease);
  };
  const [ended, kept] = [await putLeased('expired'), await putLeased('deleted')];
  await fetch(`${pair.source.endpoints[0]}/v2/keys/net/config?value=only-copy`, { method: 'PUT' });
  await replicate(pair);
  await succeed(pair, 'promote');
  await pair.source.etcdctl(['lease', 'revoke', ended]);
  await pair.source.etcdctl(['del', 'deleted']);
  expect((await post(pair, 'failback/check')).warnings).toContainEqual(
    expect.stringContaining('v2 API'),
  );
  const saved = await failBack(pair);
  expect(changesOf(saved)).toMatchObject([
    { type: 'delete', key: 'expired', lease: ended, lease_ended: true },
    { type: 'delete', key: 'deleted', lease: kept, lease_ended: false },
  ]);
  expect(readFileSync(join(saved.folder, 'v2-keys.json'), 'utf8')).toContain('only-copy');
});
