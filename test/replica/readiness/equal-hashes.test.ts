import { setImmediate } from 'node:timers/promises';
import { pino } from 'pino';
import { expect, test } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { compareHashes } from '../../../src/replica/readiness/equal-hashes.ts';

/** A leader that, like a real one with several GB, answers no read while it hashes. */
function largeMember() {
  let isHashing = false;
  const member = {
    endpoints: ['http://127.0.0.1:2379'],
    onNewConnection: () => member,
    selectEndpoint: async () => member.endpoints[0],
    status: async () => ({ header: { member_id: 1 }, leader: 1 }),
    async range() {
      await setImmediate();
      if (isHashing) throw new SyncerError('DEST_UNREACHABLE', 'no response for 5000 ms');
      return { header: { revision: 9 }, count: 7 };
    },
    async hashKv() {
      isHashing = true;
      await setImmediate();
      isHashing = false;
      return { hash: 1, revision: 9, compacted: 2 };
    },
    close() {},
    [Symbol.dispose]() {},
  };
  return member as unknown as EtcdClient;
}

test('no read waits behind a hash', async () => {
  const result = await compareHashes({
    source: largeMember(),
    standby: largeMember(),
    logger: pino({ enabled: false }),
    signal: new AbortController().signal,
  });
  expect(result).toMatchObject({ compared: 7 });
});
