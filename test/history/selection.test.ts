import { expect, test } from 'vitest';
import { utf8ToByteString } from '../../src/base/model/bytes.ts';
import { parseRevisions, selectionOf } from '../../src/cli/history/selection.ts';
import { DEFAULT_ROOT, inNamespace, metadataOf } from '../../src/history/kubernetes.ts';
import { includes, keyTestOf } from '../../src/history/selection.ts';

test.each([
  ['/registry/*/shop/*', '/registry/services/specs/shop/web', true],
  ['/registry/*/shop/*', '/registry/pods/shop-2/web', false],
  ['/a', '/ab', false],
  ['ab*ba', 'aba', false],
  ['/zoë.*', '/zoë.\n', true],
  ['/a.c', '/abc', false],
])('the pattern %s and the key %j: %s', (pattern, key, matches) => {
  expect(keyTestOf([], [pattern])?.(utf8ToByteString(key))).toBe(matches);
});

test('an asterisk in a prefix is literal', () => {
  const isSelected = keyTestOf(['/a*'], []);
  expect(['/a*b', '/ab'].map(key => isSelected?.(utf8ToByteString(key)))).toEqual([true, false]);
});

test.each([
  [{ keyPrefixes: ['/dr/'] }, ['/app/a', '/app/b']],
  [{ keyPrefixes: ['/app/'], exclude: ['/dr/b'] }, ['/app/a']],
  [{ keyPrefixes: ['/dr/'], exclude: ['/app/b'] }, ['/app/a']],
])('%j takes either name of a renamed key', (flags, expected) => {
  const { isSelected } = selectionOf(flags, key => utf8ToByteString(key.replace('/app/', '/dr/')));
  const keys = ['/app/a', '/app/b', '/other'].map(utf8ToByteString);
  expect(keys.filter(key => isSelected?.(key))).toEqual(expected);
});

test('revisions are a number or a range', () => {
  expect(
    ['7', '7..9', '7..', '..9'].map(text => Object.values(parseRevisions(text)).join()),
  ).toEqual(['7,7', '7,9', '7,Infinity', '0,9']);
  const list = parseRevisions('12,7..9', parseRevisions('3'));
  expect([3, 4, 8, 10, 12].filter(each => includes(list, each))).toEqual([3, 8, 12]);
  for (const text of ['', '7,', '..', '9..7', '7-9', '1e3'])
    expect(() => parseRevisions(text)).toThrow();
});

test.each([
  ['/registry/namespaces/shop', true],
  ['/registry/pods/shop/web', true],
  ['/registry/services/specs/shop/web', true],
  ['/registry/example.com/carts/shop/a', true],
  ['/registry/pods/other/shop', false],
  ['/registry/example.com/shop/other/a', false],
  ['/registry/example.com/carts/shop', false],
  ['/registry/clusterroles/shop', false],
])('%s is in the namespace shop: %s', (key, isIn) => {
  expect(inNamespace(DEFAULT_ROOT, 'shop')(utf8ToByteString(key))).toBe(isIn);
});

test('an object in protobuf is terminating if it has a deletion timestamp', () => {
  const field = (number: number, ...bytes: number[]) => [number * 8 + 2, bytes.length, ...bytes];
  const object = (...metadata: number[]) =>
    Uint8Array.of(...Buffer.from('k8s\0'), ...field(1), ...field(2, ...field(1, ...metadata)));
  const isTerminating = (value: Uint8Array) =>
    metadataOf(utf8ToByteString('any'), value)?.isTerminating;
  expect(isTerminating(object(...field(8, 8, 1)))).toBe(false);
  expect(isTerminating(object(...field(8, 8, 1), ...field(9, 8, 1)))).toBe(true);
  expect(isTerminating(object(...field(9)).subarray(0, 9))).toBeUndefined();
});
