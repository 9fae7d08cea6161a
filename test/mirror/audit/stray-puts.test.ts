import { expect, test, vi } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { keyFilterOf } from '../../../src/config/key-filter.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { type StrayPut, StrayPuts } from '../../../src/mirror/audit/stray-puts.ts';
import { MemoryState } from '../../apply/memory-state.ts';
import { useFakeClock } from '../../kit/clock.ts';
import { evidenceInMemory } from '../../kit/evidence.ts';
import { put } from './state.ts';

const OWN_REVISION = 9;
const evidence = evidenceInMemory<StrayPut>();

async function after(...writes: [string, number, 'deletion'?][]): Promise<StrayPuts> {
  const state = new MemoryState();
  put(state, '/a/replicated');
  const filter = keyFilterOf(loadConfig({ prefix: '/a/', destPrefix: '/b/' }, {}));
  const strays = new StrayPuts(filter, { resolved: state, confirmed: state }, evidence);
  for (const [key, revision, deletion] of writes) {
    const value = deletion ? undefined : Buffer.from('v');
    strays.add({ key: key as ByteString, revision, value, lease: 0n });
  }
  await strays.confirm(async revision => revision !== OWN_REVISION);
  return strays;
}

test.each<[string, [string, number, 'deletion'?]]>([
  ['a put outside the scope', ['/a/new', 5]],
  ['a put of a replicated key', ['/b/replicated', 5]],
  ['a deletion', ['/b/new', 5, 'deletion']],
  ["a Dubbo consumer's put", ['/b/Shop/consumers/consumer%3A%2F%2F10.0.0.7', 5]],
  ["the pair's own put", ['/b/new', OWN_REVISION]],
])('ignores %s', async (_, write) => {
  expect((await after(write)).status).toBeUndefined();
});

test("names a client's latest new key, and tells its age, also after a restart", async () => {
  useFakeClock();
  const strays = await after(['/b/1', 5], ['/b/2', 6], ['/b/own', OWN_REVISION]);
  await vi.advanceTimersByTimeAsync(7_000);
  await strays.confirm(async () => true);
  expect(strays.status).toEqual({ key: '/b/2', seconds: 7 });
  const restarted = await after();
  await restarted.restore();
  expect(restarted.status).toEqual(strays.status);
});
