import { expect, test } from 'vitest';
import { loadConfig } from '../../../src/config/load.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { promotedLearnerError } from '../../../src/learner/membership/learner-promoted.ts';

const ENDPOINT = 'http://127.0.0.1:1';
const ADD = `etcdctl member add etcd-syncer --learner --peer-urls=http://127.0.0.1:2390 --endpoints=${ENDPOINT}`;
const VOTER = { ID: 1, name: 'a1', peerURLs: ['http://a1:2380'] };
const LEARNER = { ID: 9, name: 'a2', peerURLs: ['http://a2:2380'], isLearner: true };

async function errorWith(memberList?: () => Promise<object>) {
  const range = () => Promise.reject(new Error('permission denied'));
  const source = memberList && { memberList, range, firstInRange: range, endpoints: [ENDPOINT] };
  const config = loadConfig({ sourceEndpoints: ENDPOINT }, {});
  const error = await promotedLearnerError(config, source as EtcdClient | undefined, 7n);
  expect(error.message.replace(ADD, 'COMMAND').split(' ').length).toBeLessThanOrEqual(50);
  return error;
}

const listing = (clusterId: number, members: object[]) => async () => ({
  header: { cluster_id: clusterId },
  members,
});

test.each([
  ['the member list cannot be read', () => Promise.reject(new Error('timeout'))],
  ['a proxy lists only itself', listing(0, [VOTER])],
  ['there is no client', undefined],
])('the operator has to check the learner slot if %s', async (_, memberList) => {
  const { message, details } = await errorWith(memberList);
  expect(message).toContain(`check that the primary has a free learner slot, and run: ${ADD}`);
  expect(details.command).toBeUndefined();
});

test('the command is given for a free slot, and not for an occupied one', async () => {
  expect((await errorWith(listing(3, [VOTER]))).details.command).toBe(ADD);
  const { message, details } = await errorWith(listing(3, [VOTER, LEARNER]));
  expect(message).toContain('learner 9 (http://a2:2380) occupies');
  expect([message.includes('member add'), details.command]).toEqual([false, undefined]);
});
