import { ok } from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { startRepeating } from '../../../src/base/util/pause.ts';
import { ensure } from './procedures.ts';
import type { Site } from './site.ts';
import { SHORT_TTL, type World } from './world.ts';

/* A service whose short lease is renewed only at the primary. */

export const REGISTRATION = { ID: '9', TTL: SHORT_TTL } as const;
const KEY = '/services/shop';
const RENEW_MS = 1_000;
/** A new leader adds its election timeout to each lease. */
const EXPIRY_MS = 1_000 * SHORT_TTL + 3_000;

/** Renews the lease until the result is disposed of. */
export function startRenewing({ primary }: World): AsyncDisposable {
  // `checkRegistration` asks the primary whether enough of them have succeeded.
  const renew = async () => void (await Promise.allSettled([primary.any.renew(REGISTRATION.ID)]));
  return startRepeating(renew, RENEW_MS);
}

export async function register(world: World): Promise<void> {
  const { primary, standby } = world;
  await ensure(world, primary, 'Lease/LeaseGrant', REGISTRATION);
  await world.eventually('the registration to be replicated', async () => {
    await primary.any.put(KEY, '', REGISTRATION.ID);
    ok(await standby.any.get(standby.keyRoot + KEY), 'the standby lacks its key');
  });
}

/** @param sinceMs when the standby began to expire leases by itself */
export async function checkRegistration(world: World, sinceMs: number): Promise<void> {
  await sleep(Math.max(0, sinceMs + EXPIRY_MS - Date.now()));
  ok(
    (await isAliveAt(world, world.standby)) || !(await isAliveAt(world, world.primary)),
    'a lease that is alive at the primary has expired at the rehearsing standby',
  );
}

export async function deregister(world: World): Promise<void> {
  await world.eventually('the registration to end', async () => {
    if (await isAliveAt(world, world.primary))
      await world.primary.any.call('Lease/LeaseRevoke', { ID: REGISTRATION.ID });
  });
}

async function isAliveAt(world: World, site: Site): Promise<boolean> {
  const { TTL } = await world.eventually(`site ${site.name} to report a lease`, () =>
    site.any.call('Lease/LeaseTimeToLive', { ID: REGISTRATION.ID }),
  );
  return Number(TTL) >= 0;
}
