import { expect, test } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { peersOf } from '../../../src/learner/membership/learner-member.ts';

const MEMBERS = [{ peerURLs: ['http://a:2380'] }, { peerURLs: ['http://b:2380'], isLearner: true }];

/** A client whose first endpoint fails. */
function sourceOf(endpoints: readonly string[], error: SyncerError): EtcdClient {
  let asked = 0;
  const memberList = async () => {
    asked += 1;
    if (asked === 1) throw error;
    return { members: MEMBERS };
  };
  return { endpoints, memberList } as unknown as EtcdClient;
}

test.each(['SOURCE_UNREACHABLE', 'TLS_EXPIRED'] as const)(
  'falls back to the next endpoint when the first fails with %s',
  async code => {
    const source = sourceOf(['http://a:2379', 'http://b:2379'], new SyncerError(code, 'away'));
    expect(await peersOf({ source, sourcePeers: [] })).toEqual(['http://a:2380']);
  },
);

test('does not try another endpoint after a permission error', async () => {
  const refused = new SyncerError('SOURCE_PERMISSION', 'no');
  const source = sourceOf(['http://a:2379', 'http://b:2379'], refused);
  await expect(peersOf({ source, sourcePeers: [] })).rejects.toBe(refused);
});
