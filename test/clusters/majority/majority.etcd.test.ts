// @module-tag ci
// @module-tag data-safety

import { afterAll, expect, test, vi } from 'vitest';
import { utf8ToByteString as bytes } from '../../../src/base/model/bytes.ts';
import type { Member } from '../../../src/base/model/changes.ts';
import { required } from '../../../src/base/util/required.ts';
import { Majority } from '../../../src/clusters/majority/majority.ts';
import { readsOf } from '../../../src/clusters/majority/newest-keys.ts';
import { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { readHeader } from '../../../src/etcd/client/header.ts';
import { listMembers } from '../../../src/learner/membership/source-members.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { loseWriteAt } from '../../kit/diverge.ts';

const programs = await binariesFor('3.6.14');
const [cluster, stranger] = await EtcdCluster.startBoth({ programs, size: 3 }, { programs });
afterAll(() => Promise.all([cluster, stranger].map(each => each[Symbol.asyncDispose]())));

const KEY = bytes('k');
const [wrongUrl = '', rightUrl = ''] = cluster.endpoints;
const clientAt = (url: string): EtcdClient =>
  new EtcdClient({
    endpoints: [url],
    side: 'source',
    ownPrefix: bytes('load'),
    tls: undefined,
    user: undefined,
    password: undefined,
  });
const { clusterId, members } = await (async () => {
  using client = clientAt(wrongUrl);
  return await listMembers(client);
})();
const memberAt = (url: string): Member =>
  required(
    members.find(({ clientUrls }) => clientUrls.includes(url)),
    url,
  );
const [wrong, right] = [memberAt(wrongUrl), memberAt(rightUrl)];
await loseWriteAt(wrongUrl);
await cluster.etcdctl(['put', KEY, 'v']);

/** Its only endpoint is the member that lacks a write. */
async function open(listed: () => readonly Member[] = () => members, reference?: EtcdClient) {
  const client = clientAt(wrongUrl);
  const logger = { debug: vi.fn() } as never;
  const majority = new Majority({
    client,
    reference,
    clusterId,
    members: listed,
    readableKey: KEY,
    logger,
  });
  await majority.voters.connect();
  const close = (): void => {
    majority[Symbol.dispose]();
    client.close();
  };
  return { majority, client, [Symbol.dispose]: close };
}

const advertising = (url: string, ids: readonly bigint[]) => (): Member[] =>
  members.map(member => (ids.includes(member.id) ? { ...member, clientUrls: [url] } : member));
const OTHERS = members.map(({ id }) => id).filter(id => id !== wrong.id);

test('the members at their advertised URLs outvote the one that lacks a write', async () => {
  using opened = await open();
  const { majority } = opened;
  expect(await majority.agreesWith(right.id, [])).toEqual({ is: 'yes' });
  expect(await majority.chooseSupplier()).toBe(opened.client);
  expect(await majority.agreesWith(wrong.id, [])).toEqual({
    is: 'no',
    reason: expect.stringContaining(wrong.name),
  });
  expect(OTHERS).toContain((await readHeader(await majority.chooseSupplier(), KEY)).memberId);
});

test('under load, its newest key gives it away', async () => {
  using opened = await open();
  const { majority, client } = opened;
  const { revision } = await readHeader(client, KEY);
  const ask = majority.voters.ask.bind(majority.voters);
  // The supplier then seems to have caught up with the revision that the others have reported.
  vi.spyOn(majority.voters, 'ask').mockImplementation(async (id, question) => {
    if (id === wrong.id)
      for (const value of 'ab')
        await client.put({ key: Buffer.from('load'), value: Buffer.from(value) });
    return await ask(id, question);
  });
  const reads = readsOf({ key: KEY, revision, record: { value: Buffer.from('v') } });
  expect((await majority.agreesWith(wrong.id, reads)).is).toBe('no');
  expect((await majority.agreesWith(right.id, reads)).is).toBe('yes');
});

test.each([
  ['the same member', wrongUrl],
  ['another cluster', stranger.endpoints[0] ?? ''],
])('URLs that lead to %s are no votes', async (_, url) => {
  using opened = await open(advertising(url, OTHERS));
  expect(await opened.majority.agreesWith(wrong.id, [])).toMatchObject({ is: 'unknown' });
  expect(await opened.majority.findSupplier()).toEqual({
    agreement: expect.objectContaining({ is: 'unknown' }),
  });
});

test('one member against another is a no for both', async () => {
  using opened = await open(
    advertising(
      wrongUrl,
      OTHERS.filter(id => id !== right.id),
    ),
  );
  for (const { id } of [wrong, right])
    expect((await opened.majority.agreesWith(id, [])).is).toBe('no');
  await expect(opened.majority.chooseSupplier()).rejects.toMatchObject({
    code: 'STANDBY_SOURCE_DIVIDED',
  });
});

test('a no stands when the other members fall silent', async () => {
  using opened = await open();
  const { majority } = opened;
  expect((await majority.agreesWith(wrong.id, [])).is).toBe('no');
  vi.spyOn(majority.voters, 'ask').mockRejectedValue(new Error('silent'));
  expect((await majority.agreesWith(wrong.id, [])).is).toBe('no');
  expect((await majority.agreesWith(right.id, [])).is).toBe('unknown');
});

test('--reference-member decides in place of the majority', async () => {
  using reference = clientAt(wrongUrl);
  using opened = await open(undefined, reference);
  expect((await opened.majority.agreesWith(wrong.id, [])).is).toBe('yes');
  expect((await opened.majority.agreesWith(right.id, [])).is).toBe('no');
  expect((await opened.majority.findSupplier()).client).toBe(reference);
});
