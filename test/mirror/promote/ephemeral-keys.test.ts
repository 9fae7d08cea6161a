import { expect, test } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { keyFilterOf } from '../../../src/config/key-filter.ts';
import { loadConfig } from '../../../src/config/load.ts';
import {
  ephemeralWarnings,
  findEphemeralKeys,
} from '../../../src/mirror/promote/ephemeral-keys.ts';

test('counts all replicated ephemeral keys, and names a few as the standby does', async () => {
  const state = {
    leases: () => [1n, 2n].map(id => [id, { ttl: 10, remainingTtl: 0 }] as const),
    scanAttachments: (id: bigint) =>
      Array.from({ length: 1_500 }, (_, n) => `/${id}/${n}` as ByteString),
  };
  const warningsFor = async (prefix: string) => {
    const filter = keyFilterOf(loadConfig({ prefix: [prefix], destPrefix: '/copy/' }, {}));
    return ephemeralWarnings(await findEphemeralKeys(state, filter));
  };
  expect(await warningsFor('/2/')).toMatchObject([
    { text: expect.stringMatching(/^1,500 keys are .*: "\/copy\/0", .* and 1,49\d more$/) },
  ]);
  expect(await warningsFor('/3/')).toEqual([]);
});
