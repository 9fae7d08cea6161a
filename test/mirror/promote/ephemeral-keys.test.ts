import { expect, test } from 'vitest';
import { keyFilterOf } from '../../../src/config/key-filter.ts';
import { loadConfig } from '../../../src/config/load.ts';
import {
  ephemeralWarnings,
  findEphemeralKeys,
} from '../../../src/mirror/promote/ephemeral-keys.ts';

test("names the keys on the sessions' leases, but none whose owner has registered at etcd", async () => {
  const state = { leases: () => [[1n, { ttl: 10, remainingTtl: 0 }] as const] };
  const row = (key: string, lease: number) => ({ key: Buffer.from(key), lease, mod_revision: 2 });
  const ephemeral = Array.from({ length: 20 }, (_, n) => row(`/dubbo/e${10 + n}`, 1));
  const kvs = [row('/dubbo/both', 7), ...ephemeral, row('/dubbo/rule', 0)];
  const client = { range: async () => ({ header: { revision: 2 }, kvs, more: false }) };
  const filter = keyFilterOf(loadConfig({ prefix: ['/dubbo/'] }, {}));
  expect(
    ephemeralWarnings(await findEphemeralKeys(state, { client, filter } as never)),
  ).toMatchObject([
    { text: expect.stringMatching(/^20 keys are .*: "\/dubbo\/e10", .* and 1\d more$/) },
  ]);
});
