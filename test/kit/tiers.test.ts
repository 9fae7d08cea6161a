import { expect, test } from 'vitest';
import { tierOf } from './tiers.ts';

const tagged = (...tags: string[]) => tags.map(tag => `// @module${'-tag'} ${tag}\n`).join('');

test.each([
  ['a.test.ts', [], 'quick'],
  ['a.test.ts', ['helm'], 'quick'],
  ['a.test.ts', ['ci'], 'ci'],
  ['a.etcd.test.ts', ['quick'], 'quick'],
  ['a.etcd.test.ts', ['zookeeper', 'nightly', 'large-size'], 'nightly'],
])('%s with the tags %j is in the tier %s', (file, tags, tier) => {
  expect(tierOf(file, tagged(...tags))).toBe(tier);
});

test.each([
  ['a.etcd.test.ts', []],
  ['a.test.ts', ['ci', 'nightly', 'drill']],
  ['a.test.ts', ['nightly']],
  ['a.test.ts', ['nightly', 'drill', 'data-safety']],
])('%s with the tags %j is refused', (file, tags) => {
  expect(() => tierOf(file, tagged(...tags))).toThrow(file);
});
