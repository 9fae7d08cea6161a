// What the upgrade tests expect of a pair in mirror mode.
import { expect } from 'vitest';
import type { Syncer } from '../kit/syncer.ts';
import { BULK, DATA, FAR_LESS_THAN_A_COPY, type Sample } from './sample.ts';
import type { SampleServer, StoredKey } from './sample-server.ts';

export const NEW_KEY = `${DATA}new`;

/** Returns a function that reports how many bytes a server has sent since this call. */
export async function meter(server: SampleServer): Promise<() => Promise<number>> {
  const before = await server.sentBytes();
  return async () => (await server.sentBytes()) - before;
}

export async function expectReplicating(
  { source, destination }: Sample,
  syncer: Syncer,
): Promise<void> {
  await syncer.caughtUp();
  await source.put(NEW_KEY, 'after the upgrade');
  await destination.untilValue(NEW_KEY, 'after the upgrade');
  await syncer.caughtUp();
}

/** Expects equal values and leases on both sides. */
export async function expectEqual({ source, destination }: Sample): Promise<void> {
  const contents = async (server: SampleServer) =>
    [...(await server.keys(DATA))].map(([key, { value, lease }]) => ({ key, value, lease }));
  const expected = await contents(source);
  expect(expected.length).toBeGreaterThan(BULK.keys);
  expect(await contents(destination)).toEqual(expected);
}

/** Lists the keys that were created, written again or deleted. */
export function changedKeys(
  before: Map<string, StoredKey>,
  after: Map<string, StoredKey>,
): string[] {
  return [...new Set([...before.keys(), ...after.keys()])]
    .filter(key => before.get(key)?.modRevision !== after.get(key)?.modRevision)
    .sort();
}

/**
 * Runs `upgrade`, and expects that it kept the learner, read neither cluster in full, and wrote only `changed` keys.
 */
export async function expectNoCopy(
  sample: Sample,
  changed: readonly string[],
  upgrade: () => Promise<void>,
): Promise<void> {
  const { source, destination } = sample;
  const before = await destination.keys(DATA);
  const members = await source.memberIds();
  const [sourceSent, destinationSent] = [await meter(source), await meter(destination)];
  await upgrade();
  expect(await sourceSent()).toBeLessThan(FAR_LESS_THAN_A_COPY);
  expect(await destinationSent()).toBeLessThan(FAR_LESS_THAN_A_COPY);
  expect(await source.memberIds()).toEqual(members);
  expect(changedKeys(before, await destination.keys(DATA))).toEqual(changed);
  await expectEqual(sample);
}
