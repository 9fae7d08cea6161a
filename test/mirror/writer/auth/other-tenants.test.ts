import { expect, test } from 'vitest';
import type { ByteString } from '../../../../src/base/model/bytes.ts';
import { keyFilterOf } from '../../../../src/config/key-filter.ts';
import { type GivenFlags, loadConfig } from '../../../../src/config/load.ts';
import { rangesOutside } from '../../../../src/mirror/writer/auth/other-tenants.ts';

test.each<[GivenFlags, string[], string[]]>([
  [{ prefix: '/b/' }, ['_/'], ['\0-/b/', '/b0-_/', '_0-']],
  [{ prefix: '/b/', destPrefix: '/c/' }, [], ['\0-/c/', '/c0-']],
  [{ prefix: '/b/x/' }, ['/b/'], ['\0-/b/', '/b0-']],
  [{ excludePrefix: ['/x/', '/y/'] }, ['/y/'], ['/x/-/x0']],
  [{ prefix: '/b/', noDestPrefix: true }, ['_/'], []],
])("with %j and %j exempt, other tenants' keys lie in %j", (flags, exempt, expected) => {
  const ranges = rangesOutside(keyFilterOf(loadConfig(flags, {})), exempt as ByteString[]);
  expect(ranges.map(({ start, end = '' }) => `${start}-${end}`)).toEqual(expected);
});
