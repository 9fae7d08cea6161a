import { expect, test } from 'vitest';
import { utf8ToByteString } from '../../src/base/model/bytes.ts';
import { readCheckpoints } from '../../src/checkpoint/checkpoint.ts';
import { readClusterCheckpoints } from '../../src/checkpoint/upstream.ts';
import { fakeKeys } from './fake-keys.ts';

test.each([
  ['readCheckpoints', readCheckpoints],
  ['readClusterCheckpoints', readClusterCheckpoints],
])('%s fetches every checkpoint, and no other value', async (_, read) => {
  const client = fakeKeys({ 'p/a': {}, 'p/a/ttls/0': {}, 'p/b': {}, 'p/c': {}, 'p/c/ttls/0': {} });
  await read(client, utf8ToByteString('p/'));
  expect(client.fetched).toEqual(['p/a', 'p/b', 'p/c']);
});
