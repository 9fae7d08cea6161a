import { expect, test } from 'vitest';
import type { Applied } from '../../../src/base/model/changes.ts';
import { keyFilterOf } from '../../../src/config/key-filter.ts';
import { loadConfig } from '../../../src/config/load.ts';
import type { Request } from '../../../src/etcd/wire/types.ts';
import { mayBeReplicated, replicatedKeyOf } from '../../../src/mirror/source-api/write-scope.ts';

const filter = keyFilterOf(loadConfig({ prefix: '/shop/', excludePrefix: '/shop/tmp/' }, {}));
const put = (key: string) => ({ kind: 'put', key });
const del = (key: string, rangeEnd = '') => ({ kind: 'delete-range', key, rangeEnd });
const txn = (success: object[], failure: object[] = []) => ({ kind: 'txn', success, failure });

test.each<[object, boolean]>([
  [put('/shop/a'), true],
  [put('/billing/a'), false],
  [put('/shop/tmp/a'), false],
  [del('/shop/a'), true],
  [del('/billing/a'), false],
  [del('/billing/', '/billing0'), false],
  [del('/billing/', '/shop/'), false],
  [del('/billing/', '\0'), true],
  [del('/shop0', '\0'), false],
  [del('/shop/tmp/', '/shop/tmp0'), false],
  [del('/shop/tmp/', '/shop/u'), true],
  [txn([put('/billing/a'), { kind: 'range', key: '/shop/a' }]), false],
  [txn([put('/billing/a')], [txn([put('/shop/a')])]), true],
  [{ kind: 'user-add' }, true],
])('%j may be replicated: %s', (request, expected) => {
  expect(mayBeReplicated(request as Request, filter)).toBe(expected);
});

test.each<[object[], string | undefined]>([
  [[put('/billing/a'), { kind: 'revision' }], undefined],
  [[put('/billing/a'), put('/shop/a')], '/shop/a'],
  [[{ kind: 'delete-keys', keys: ['/billing/a', '/shop/b'] }], '/shop/b'],
])('the changes %j have the replicated key %s', (changes, key) => {
  expect(replicatedKeyOf({ changes } as unknown as Applied, filter)).toBe(key);
});
