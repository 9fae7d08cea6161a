// @module-tag ci

import { statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Writer } from '../../../src/etcd/wire/cursor.ts';
import { encodeMessage, message } from '../../../src/etcd/wire/raft-message.ts';
import { EntryType, MessageType } from '../../../src/etcd/wire/types.ts';
import { peerHeaders } from '../../../src/transport/peer-http.ts';
import { binariesFor } from '../../kit/binaries.ts';
import type { EtcdMember } from '../../kit/cluster.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import {
  checkSwitchover,
  switchOver,
  untilAllEqual,
  untilSwitchable,
} from '../../kit/switchover.ts';
import { until } from '../../kit/until.ts';

const programs = await binariesFor('3.6');
const KEY = { key: 'YQ==' };

interface Reply {
  readonly message?: string;
  readonly token: string;
  readonly header: { readonly cluster_id: string; readonly member_id: string };
}

/** A request to etcd's JSON gateway. */
async function post({ clientUrl }: EtcdMember, path: string, body: object, token = '') {
  const response = await fetch(`${clientUrl}/v3/${path}`, {
    method: 'POST',
    body: JSON.stringify(body),
    headers: token === '' ? {} : { authorization: token },
    signal: AbortSignal.timeout(30_000),
  });
  return (await response.json()) as Reply;
}

function logIn(member: EtcdMember): Promise<Reply> {
  return post(member, 'auth/authenticate', { name: 'root', password: 'secret' });
}

/** Returns the source's member and the standby's. */
async function startWithAuth(pair: ReplicaPair, ...args: readonly string[]) {
  for (const command of ['user add root:secret', 'user grant-role root root', 'auth enable'])
    await pair.source.etcdctl(command.split(' '));
  pair.source.ctlFlags = ['--user=root:secret'];
  pair.syncer.start(['--source-user=root:secret', ...args]);
  await pair.syncer.caughtUp();
  return [pair.source.members[0], pair.members[0]] as [EtcdMember, EtcdMember];
}

/** Has a member propose what 12,000 health checks would, and returns a later token. */
async function tokenAfterHealthChecks(member: EtcdMember): Promise<string> {
  const { header } = await logIn(member);
  const [clusterId, memberId] = [BigInt(header.cluster_id), BigInt(header.member_id)];
  const data = new Writer().int64Field(1, 7n).bytesField(10, new Uint8Array(0)).finish();
  const entries = Array.from({ length: 12_000 }, () => ({
    type: EntryType.Normal,
    term: 0,
    index: 0,
    data,
  }));
  await fetch(`${member.peerUrl}/raft`, {
    method: 'POST',
    headers: peerHeaders({ clusterId, memberId, peerUrls: [] }, '3.6.0'),
    body: Buffer.from(
      encodeMessage(message({ type: MessageType.Prop, from: memberId, to: memberId, entries })),
    ),
  });
  // On a busy machine, a login that is queued behind these proposals times out.
  let token = '';
  await until(async () => {
    token = (await logIn(member)).token ?? '';
    return token !== '';
  }, 'a login after the health checks');
  expect(Number(token.split('.')[1])).toBeGreaterThan(12_000);
  return token;
}

nightlyTest('large-size')(
  'after 12,000 health checks, a token is rejected at once in both directions',
  async () => {
    await using pair = await ReplicaPair.start({ programs });
    const [a, b] = await startWithAuth(pair);
    await pair.syncer.until(
      ({ verdict, replica }) => verdict?.state === 'good' && !replica?.tokens_ahead,
    );
    const first = await tokenAfterHealthChecks(b);
    await untilSwitchable(pair);
    expect
      .soft((await checkSwitchover(pair)).warnings?.join() ?? '')
      .toContain('STANDBY_INDEX_GAP');
    await switchOver(pair);
    expect((await post(a, 'kv/range', KEY, first)).message).toContain('invalid auth token');

    const second = await tokenAfterHealthChecks(a);
    const moved = post(b, 'kv/range', KEY, second);
    let isAnswered = false;
    void Promise.allSettled([moved]).then(() => {
      isAnswered = true;
    });
    // No write between the batches of padding may be omitted with them.
    await until(
      async () => (await post(a, 'kv/put', KEY, second)).message === undefined && isAnswered,
      'a response',
    );
    expect((await moved).message).toContain('invalid auth token');
    await pair.syncer.until(({ replica }) => Math.abs(replica?.index_gap ?? Number.NaN) < 1_000);
    await switchOver(pair);
    await untilAllEqual(pair);
  },
);

test('with --forward-writes=false, the old source rejects writes and stores no long query', async () => {
  await using pair = await ReplicaPair.start({ programs });
  const [a, b] = await startWithAuth(pair, '--forward-writes=false');
  expect((await post(b, 'auth/role/get', { role: 'r'.repeat(1_000_000) })).message).toContain(
    'user name is empty',
  );
  expect.soft(statSync(join(pair.syncer.dataDir, 'standby.json')).size).toBeLessThan(10_000);
  await switchOver(pair);
  const { token } = await logIn(a);
  expect(await post(a, 'kv/put', KEY, token)).toMatchObject({
    message: expect.stringContaining('permission not given'),
  });
  await pair.syncer.until(({ replica }) => replica?.forwards_writes === false);
});
