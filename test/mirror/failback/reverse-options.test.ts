import { expect, test } from 'vitest';
import { utf8ToByteString } from '../../../src/base/model/bytes.ts';
import { keyFilterOf } from '../../../src/config/key-filter.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { reverseOptions } from '../../../src/config/reverse.ts';

const KEYS = ['a/', 'a/1', 'a/x1', 'b/1', 'b/x1', 'x1', 'z'].map(utf8ToByteString);
const FLAGS = {
  sourceEndpoints: 'http://a:2379',
  destEndpoints: 'http://b:2379',
  sourceUser: 'reader:hunter2',
  sourcePeers: 'http://a:2380',
  onNonempty: 'prune',
  destPrefix: 'one,two/',
};

test.each([
  { prefix: 'a/,b/', excludePrefix: 'a/x' },
  { prefix: 'a/', destPrefix: 'b/', excludePrefix: 'a/x,b/1' },
  { prefix: 'a/', noDestPrefix: true, excludePrefix: 'a/x' },
  { destPrefix: 'b/', excludePrefix: 'x' },
])('the reverse of %j overwrites exactly the replicated keys', flags => {
  const config = loadConfig(flags, {});
  const forward = keyFilterOf(config);
  const reverse = keyFilterOf({ ...config, ...reverseOptions(config) });
  for (const key of KEYS) {
    const copy = forward.map(key);
    expect(reverse.isTarget(key), key).toBe(copy !== undefined);
    if (copy !== undefined) expect(reverse.map(copy)).toBe(key);
  }
});

test('peer files that serve both clusters are not swapped', () => {
  const reverse = reverseOptions(loadConfig({ ...FLAGS, peerTrustedCaFile: '/ca.crt' }, {}));
  expect(reverse).not.toHaveProperty('standbyPeerTrustedCaFile');
});

test('the reverse direction has no lasting permission to prune', () => {
  expect(reverseOptions(loadConfig(FLAGS, {}))).toMatchObject({
    sourceEndpoints: ['http://b:2379'],
    sourceUser: undefined,
    destUser: 'reader:hunter2',
    sourcePeers: [],
    join: true,
    onNonempty: 'refuse',
  });
});
