import { ok } from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Status } from '../../../src/server/status/status.ts';
import { hashOf, membersListedBy } from '../../kit/peer-port.ts';
import { TRIAL_VALUE } from './clients.ts';
import type { Member } from './member.ts';
import { assertPrimaryRecord } from './primary-record.ts';
import type { Site } from './site.ts';
import { checkTenants } from './tenants.ts';
import type { World } from './world.ts';

/*
 * The properties of a pair. The checks repair nothing, and take their facts from the members. None
 * limits how long something takes, apart from the timeout after which a pair counts as stuck.
 */

const FENCE_WATCH_MS = 8_000;
/** Longer than the interval at which etcd-syncer polls an old source. */
const OLD_SOURCE_WATCH_MS = 6_000;
const STEP_WATCH_MS = 1_000;
/** Only a released standby ever has this key. */
export const RELEASED_KEY = '/released';
export const GUEST_KEY = '/guest';

/** After a step. Outside a rehearsal, replica mode's faults follow each other without a pause. */
export async function checkStep(world: World): Promise<void> {
  await checkRehearsalVerdict(world);
  if (world.isReplica || world.isMidOperation) return;
  await checkVerdict(world);
  await checkOldSourceVerdict(world, STEP_WATCH_MS);
}

/** While the faults last. */
export async function checkUnderFaults(world: World): Promise<void> {
  await checkPrimaryServes(world);
  await checkRehearsalVerdict(world);
  await checkVerdict(world);
  await checkOldSourceVerdict(world);
  if (mustReplicate(world)) await checkReplicates(world);
}

/** Once every process runs and the network is intact. Leaves the clients stopped. */
export async function checkRecovered(world: World): Promise<void> {
  await world.eventually('a good verdict after the faults', () => assertSettled(world));
  await world.clients.stop();
  // The first comparison precedes any write, because a write can get an idle pair unstuck.
  await world.eventually('the pair to converge', () => assertConverged(world));
  await checkAcceptsWrites(world);
  await world.eventually('the pair to converge after a write', () => assertConverged(world));
  await checkLedger(world);
  await world.eventually('the record to name the primary', () => assertPrimaryRecord(world));
  await world.secondPair?.check();
  await checkTenants(world);
  await checkOldSourceVerdict(world);
  if (world.isFenced) await checkFence(world.standby);
}

/** A release leaves two ordinary, independent clusters, and the standby keeps its data. */
export async function checkReleased(world: World): Promise<void> {
  const { sites, primary, standby, clients } = world;
  for (const member of standby.members)
    await world.eventually(`${member.name} to accept a write`, () => member.put(RELEASED_KEY, ''));
  await world.eventually('two independent clusters', async () => {
    for (const site of sites) await assertMemberLists(site, []);
    const missing = clients.ledger.missingAtStandby(await standby.any.keys());
    ok(missing.length === 0, `the released standby has lost ${missing.slice(0, 3)}`);
    const isForwarded = (await primary.any.keys()).some(({ key }) => String(key) === RELEASED_KEY);
    ok(!isForwarded, "the released standby's write has reached the primary");
  });
}

/** Outside an operation, the primary depends on nothing but a majority of its own members. */
async function checkPrimaryServes(world: World): Promise<void> {
  if (world.isMidOperation || !world.primary.hasQuorum) return;
  await world.eventually('the primary to have a leader', () => world.primary.any.revision());
}

/** A verdict takes time to notice a fault, but must not stay green unless the standby is usable. */
async function checkVerdict(world: World): Promise<void> {
  const assertCaughtUp = catchUpAssertion(world);
  await world.eventually('a green verdict to be true', async () => {
    const [active] = await world.observe();
    if (active?.status.phase !== 'replicating' || !isGreen(active.status)) return;
    await assertCaughtUp(world.isReplica ? world.standby.members : [world.standby.any]);
  });
}

/** No lag is allowed here. A passive instance's verdict is only about its ability to take over. */
async function checkRehearsalVerdict(world: World): Promise<void> {
  if (!world.episode.trial?.isRehearsing) return;
  for (const endMs = Date.now() + STEP_WATCH_MS; Date.now() < endMs; await sleep(50))
    for (const { instance, status } of await world.observe())
      ok(
        status.phase === 'passive' || !isGreen(status),
        `during a rehearsal, ${instance.name} is ${describe(status)}`,
      );
}

/** In mirror mode, an old source with a leader takes writes until they are stopped. */
export async function checkOldSourceVerdict(world: World, ms = OLD_SOURCE_WATCH_MS): Promise<void> {
  if (world.isReplica || !world.isPromoted || !world.standby.hasQuorum) return;
  await world.eventually('the old source to have a leader', () => world.standby.any.revision());
  await world.steadily('a warning that the old source takes writes', ms, async () => {
    for (const { instance, status } of await world.observe()) {
      const isStopped = status.old_source?.write_fence?.state === 'raised';
      ok(isStopped || !isGreen(status), `${instance.name} is ${describe(status)}`);
    }
  });
}

/** Replication must survive the loss of a minority at each site, and of one of two instances. */
function mustReplicate({
  sites,
  network,
  instances,
  episode,
  isPromoted,
  isMidOperation,
}: World): boolean {
  const running = instances.filter(({ isRunning }) => isRunning).length;
  const canTakeOver = running > 0 && episode.instanceLosses === 1 && !isMidOperation;
  const hasQuorums = sites.every(site => site.hasQuorum) && !episode.hasLostDisk;
  return (
    !isPromoted &&
    episode.trial === undefined &&
    network.isConnected &&
    hasQuorums &&
    (running === instances.length || canTakeOver)
  );
}

async function checkReplicates(world: World): Promise<void> {
  const assertCaughtUp = catchUpAssertion(world);
  await world.eventually('replication despite the faults', async () => {
    const [active] = await world.observe();
    ok(active?.status.phase === 'replicating', describe(active?.status));
    await assertCaughtUp(world.standby.running);
  });
}

/**
 * Returns an assertion that members have the writes that the primary had at its first call. The
 * target does not move, so any lag is allowed.
 */
function catchUpAssertion(world: World): (members: readonly Member[]) => Promise<void> {
  const keysAt = async (member: Member): Promise<string[]> =>
    (await member.keys()).map(({ key }) => String(key));
  let expected: readonly string[] | undefined;
  return async members => {
    // Mirror mode is a client of the standby, and learns of a fault there from its next write.
    if (expected === undefined && !world.isReplica) await world.clients.write(world.primary.any);
    expected ??= await keysAt(world.primary.any);
    for (const member of members) {
      const stored = new Set(await keysAt(member));
      const missing: string[] = expected.filter(
        key => key.startsWith('/ledger/') && !stored.has(key),
      );
      ok(missing.length === 0, `${member.name} lacks ${missing.length} keys`);
    }
  };
}

/** Some warnings remain after the pair has recovered. The verdict lists any other problem first. */
export function isGreen(status: Status): boolean {
  const { verdict, replica, switchover, auth_held, conditions = [] } = status;
  const notices = [
    switchover?.attempt?.error?.message ?? 'the switchover was rolled back',
    `${auth_held.length} user and role changes have not been applied`,
    '1 user or role change has not been applied',
  ];
  const isOnlyGap = verdict?.code === 'STANDBY_INDEX_GAP' && replica?.problems?.length === 1;
  const isOnlyGuest =
    warnsOfGuest(status) &&
    conditions.every(({ name, state }) => state === 'met' || ['keys', 'auth'].includes(name));
  const isOnlyShortHistory =
    /history was deleted, because it exceeded --log-max-size/.test(verdict?.text ?? '') &&
    conditions.every(({ name, state }) => state === 'met' || name === 'history');
  return (
    verdict?.state === 'good' ||
    isOnlyShortHistory ||
    isOnlyGap ||
    isOnlyGuest ||
    notices.some(text => verdict?.text === `Replicating, but ${text}`)
  );
}

/** This warning outlasts the guest by minutes. It is expected only after a failback. */
export function warnsOfGuest({ verdict, direction }: Status): boolean {
  const text = verdict?.text ?? '';
  return direction !== undefined && /until the failback/.test(text) && text.includes(GUEST_KEY);
}

export function describe(status: Status | undefined): string {
  if (status === undefined) return 'no instance responds';
  const { phase, verdict, last_errors } = status;
  return `${phase}, "${verdict?.text}" ${verdict?.detail} (last error: ${last_errors.at(-1)?.code ?? 'none'})`;
}

/** Asserts that no operation is in progress, and that every instance reports a healthy pair. */
export async function assertSettled(world: World): Promise<void> {
  const views = await world.observe();
  ok(views.length === world.instances.length, 'an instance does not respond');
  ok(
    !world.episode.operation?.command.isRunning,
    `the command has not ended: ${describe(views[0]?.status)}`,
  );
  for (const [i, { instance, status }] of views.entries()) {
    const isSettled = world.isPromoted
      ? isIdle(status)
      : status.phase === (i === 0 ? 'replicating' : 'passive') && isGreen(status);
    ok(isSettled, `${instance.name} is ${describe(status)}`);
  }
}

function isIdle({ phase, ha, switchover }: Status): boolean {
  const { step = 'completed' } = switchover?.failback ?? {};
  return (
    (phase === 'promoted' || ha?.promoted === true) && ['completed', 'rolled-back'].includes(step)
  );
}

async function assertConverged(world: World): Promise<void> {
  await assertSettled(world);
  const { primary, standby, isPromoted, isReplica, conditions } = world;
  await assertMemberLists(primary, isPromoted || conditions.source === 'watch' ? [] : ['learner']);
  if (!isPromoted) await assertMemberLists(standby, await expectedVirtualUrls(world));
  const contentsOf = async (member: Member): Promise<string> => {
    if (isReplica) return await hashOf(member.server);
    return (await member.keys()).map(({ key, value, lease }) => `${key}=${value} ${lease}`).join();
  };
  const expected = await contentsOf(primary.any);
  for (const member of [...primary.members, ...(isPromoted ? [] : standby.members)]) {
    const actual = await contentsOf(member);
    const detail = isReplica ? `: ${actual}, instead of ${expected}` : '';
    ok(
      actual === expected,
      `the verdict is green, but ${member.name} has other data than ${primary.any.name}${detail}`,
    );
  }
}

/** Where etcd-syncer chooses the virtual members, this asserts that its choice is a valid one. */
async function expectedVirtualUrls(world: World): Promise<readonly string[]> {
  const { standby, instances } = world;
  if (!world.isReplica) return [];
  if (world.isManual) return world.manualUrls(standby);
  const listed = await standby.virtualUrls();
  const shares = instances.map(instance =>
    [...new Set(listed)].filter(url => instance.advertises(url)),
  );
  ok(
    shares.every(urls => urls.length > 0),
    `an instance has no virtual member among [${listed}]`,
  );
  const { length } = standby.members;
  const spares = listed.length - (length + 1);
  ok(
    spares >= 0 && (spares <= 1 || world.mayHaveSpares),
    `${length} members have the virtual members [${listed}]`,
  );
  return shares.flat();
}

/** @param others 'learner', or the peer URL of each virtual member */
async function assertMemberLists(site: Site, others: readonly string[]): Promise<void> {
  const real = site.members.map(
    ({ name, server, advertisedClientUrl }) =>
      `${name} ${server.advertisedPeerUrl} ${advertisedClientUrl}`,
  );
  const expected = [...real, ...others].sort().join(', ');
  for (const { server } of site.members) {
    const listed = (await membersListedBy(server)).map(
      ({ name, peerURLs, clientURLs, isLearner }) => {
        if (isLearner) return 'learner';
        return site.peerUrls.includes(peerURLs.join())
          ? `${name} ${peerURLs} ${clientURLs}`
          : peerURLs.join();
      },
    );
    const actual = listed.sort().join(', ');
    ok(actual === expected, `${server.name} lists [${actual}] instead of [${expected}]`);
  }
}

async function checkAcceptsWrites(world: World): Promise<void> {
  const { primary, standby, isReplica, isPromoted, isReversed, conditions } = world;
  const forwards = isReplica && !isPromoted && (conditions.forwarding || isReversed);
  for (const member of [...primary.members, ...(forwards ? standby.members : [])])
    await world.eventually(`${member.name} to accept a write`, () => world.clients.write(member));
}

/**
 * A write that a standby accepted by itself is missing at the primary, so this also shows that the
 * standby has stayed fenced.
 */
async function checkLedger(world: World): Promise<void> {
  const { ledger } = world.clients;
  const keys = await world.eventually("the primary's keys", () => world.primary.any.keys());
  const kept = keys.filter(({ value }) => String(value) === TRIAL_VALUE).map(({ key }) => key);
  ok(kept.length === 0, `the primary has a rehearsal's writes: ${kept.slice(0, 3)}`);
  const problems = ledger.audit(keys);
  ok(
    problems.length === 0,
    `${problems.length} writes are wrong: ${problems.slice(0, 3).join('; ')}`,
  );
  if (world.isPromoted) return;
  ledger.markReplicated(keys);
  const saved = world.instances.map(({ syncer }) => savedChanges(syncer.dataDir)).join();
  const unsaved = [...ledger.lost].filter(key => !saved.includes(`"key":"${key}"`));
  ok(!world.isReplica || unsaved.length === 0, `the failback did not save ${unsaved.slice(0, 3)}`);
  ledger.lost.clear();
}

function savedChanges(dataDir: string): string[] {
  return readdirSync(dataDir)
    .filter(name => name.startsWith('failback-'))
    .map(name => join(dataDir, name, 'changes.jsonl'))
    .filter(path => existsSync(path))
    .map(path => readFileSync(path, 'utf8'));
}

async function checkFence(old: Site): Promise<void> {
  for (const deadline = Date.now() + FENCE_WATCH_MS; Date.now() < deadline; await sleep(200)) {
    const writes = await Promise.allSettled(old.members.map(member => member.put('/fenced', '')));
    ok(
      writes.every(({ status }) => status === 'rejected'),
      'the fenced old primary accepts writes again',
    );
  }
}
