import { expect, test } from 'vitest';
import type { ByteString } from '../../src/base/model/bytes.ts';
import { DEFAULT_ROOT, type Owner } from '../../src/history/kubernetes.ts';
import type { KeyAction } from '../../src/history/undo/decide.ts';
import { ownersFirst } from '../../src/history/undo/order.ts';
import { skipDependents } from '../../src/history/undo/parents.ts';

const DEPLOYMENT = '/registry/deployments/shop/web';
const REPLICA_SET = '/registry/replicasets/shop/web';
const POD = '/registry/pods/shop/web';
const CART = '/registry/example.com/carts/shop/open';
const CYCLE = ['/registry/jobs/shop/a', '/registry/jobs/shop/b'] as const;
const TERMINATING = { deletionTimestamp: '2026-03-01T14:05:00Z' };

/** An object's UID is its key. */
const owner = (apiVersion: string, kind: string, uid: string): Owner => ({
  apiVersion,
  kind,
  name: 'web',
  uid,
});
const OWNERS: Readonly<Record<string, Owner[]>> = {
  [REPLICA_SET]: [owner('apps/v1', 'Deployment', DEPLOYMENT)],
  [POD]: [owner('apps/v1', 'ReplicaSet', REPLICA_SET)],
  [CART]: [owner('example.com/v1', 'Customer', 'other')],
  [CYCLE[0]]: [owner('batch/v1', 'Job', CYCLE[1])],
  [CYCLE[1]]: [owner('batch/v1', 'Job', CYCLE[0])],
};

function restoreOf(key: string): KeyAction {
  const record = { createRevision: 2, modRevision: 2, lease: 0n, offset: 0, length: 0 };
  const before = { ...record, isMarked: false, uid: key, owners: OWNERS[key] };
  return {
    planned: {
      key: key as ByteString,
      before,
      after: undefined,
      isKubernetes: true,
      laterRevision: 0,
    },
    action: 'restore',
    modRevision: 0,
    overwrites: false,
    reason: undefined,
    refusal: undefined,
  };
}

test.each<[string, string[], Record<string, object>, string[]]>([
  ['comes back too', [DEPLOYMENT, REPLICA_SET, POD], {}, ['restore', 'restore', 'restore']],
  ['exists', [POD], { [REPLICA_SET]: { uid: REPLICA_SET } }, ['restore']],
  ['is gone', [REPLICA_SET, POD], {}, ['Deployment web, is gone', 'ReplicaSet web, is gone']],
  ['was created again', [POD], { [REPLICA_SET]: { uid: 'new' } }, ['is gone']],
  ['is terminating', [POD], { [REPLICA_SET]: TERMINATING }, ['web, is terminating']],
  ['cannot be looked up', [CART], {}, ['unverified']],
  [
    'is a terminating namespace',
    [DEPLOYMENT],
    { '/registry/namespaces/shop': TERMINATING },
    ['its namespace'],
  ],
  [
    'is a terminating definition',
    [CART],
    { '/registry/apiextensions.k8s.io/customresourcedefinitions/carts.example.com': TERMINATING },
    ['its CustomResourceDefinition'],
  ],
])('an object whose parent %s', async (_, keys, live, expected) => {
  const actions = keys.map(restoreOf);
  const unverified = await skipDependents(actions, {
    read: async key =>
      key in live ? Buffer.from(JSON.stringify({ metadata: live[key] })) : 'missing',
    rootOf: async () => DEFAULT_ROOT,
  });
  expect(
    actions.map(each => (unverified.includes(each) ? 'unverified' : (each.reason ?? each.action))),
  ).toEqual(expected.map(text => expect.stringContaining(text)));
});

test('an owner is written before the objects that it has adopted, and a cycle ends', () => {
  const order = (...keys: string[]) =>
    ownersFirst(keys.map(key => restoreOf(key).planned)).map(({ key }) => key);
  expect(order(POD, CART, REPLICA_SET, DEPLOYMENT)).toEqual([DEPLOYMENT, REPLICA_SET, POD, CART]);
  expect(order(...CYCLE).sort()).toEqual(CYCLE);
});
