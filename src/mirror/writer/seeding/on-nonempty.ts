import { SyncerError } from '../../../base/errors/errors.ts';
import type { ByteString } from '../../../base/model/bytes.ts';
import type { KeyFilter } from '../../../base/model/key-filter.ts';
import { checkpointKey, filterHash } from '../../../checkpoint/checkpoint.ts';
import { INITIAL_POLICY } from '../../../checkpoint/policy.ts';
import { RehearsalMarker } from '../../../checkpoint/rehearsal-marker.ts';
import { commonPrefixOf, ownsAllKeys } from '../../../checkpoint/scope.ts';
import { seedingOf, stageNameOf } from '../../../checkpoint/stage.ts';
import type { Checkpoint, Policy, SeedingProgress } from '../../../checkpoint/types.ts';
import type { ForeignKeysEvidence } from '../../../clusters/overwrite/evidence.ts';
import { findObjection } from '../../../clusters/overwrite/gate.ts';
import { targetPages } from '../../../etcd/paging/key-pages.ts';
import { keepsForeign, type NonemptyRules, type OnNonempty } from '../../../ownership/ownership.ts';
import type { AcquirePlan } from '../guarded-commits.ts';
import type { DestinationParts } from '../parts.ts';
import { startOfFullComparison } from '../validate-checkpoint.ts';
import { foreignKeysError, readOtherOwners } from './other-owners.ts';
import { UnsavedWrites } from './unsaved-writes.ts';

/*
 * Applies --on-nonempty at startup, just before the writer acquires the checkpoint. Keys that
 * etcd-syncer did not write are "foreign": `refuse` stops at them, `merge` keeps them and `prune`
 * deletes them. A `seeding` stage in the checkpoint requests a comparison of all keys with the
 * source's before replication continues.
 */

/** `clusterId` is the source's. */
type AcquireTarget = Pick<DestinationParts, 'client' | 'filter' | 'clusterId'>;

/** For code that only checks whether the keys are as the checkpoint says. */
export const REFUSE_NONEMPTY: NonemptyRules = { onNonempty: 'refuse' };

/**
 * Decides which settings to record in the acquired checkpoint, and whether the destination must be
 * compared first. Throws like permitAcquire.
 *
 * @param found the destination's checkpoint
 */
export async function planAcquire(
  found: Checkpoint | undefined,
  {
    client,
    filter,
    clusterId,
    auth,
    logger,
    onNonempty: configured,
    reversedFrom,
    hasSeenPromotion,
  }: DestinationParts & NonemptyRules,
  isSourceGone: boolean,
): Promise<AcquirePlan> {
  const replicatesAuth = auth !== undefined;
  // An undo leaves the keys of a standby without other writers to its comparison. A `merge` that has
  // been set since the promotion would keep them, so it waits for a later start.
  const isUndoing = seedingOf(found)?.progress.undo === true && ownsAllKeys(found);
  const onNonempty = isUndoing && configured === 'merge' ? 'refuse' : configured;
  // A comparison needs the source. In a promotion without it, changed prefixes are an error and
  // nothing is pruned.
  const mode = isSourceGone ? 'refuse' : onNonempty;
  const target = { client, filter, clusterId };
  const rules = {
    onNonempty: mode,
    ...(!reversedFrom && hasSeenPromotion && { hasSeenPromotion }),
  };
  const { foreignKeys, seeding: needed } = await permitAcquire(found, target, rules);
  // Later entries would not supply the users and roles that were skipped until now.
  const lacksAuth = found?.policy.skipsAuth === true && replicatesAuth;
  // In a service registry, other clients may bind replicated keys to their own leases, which may
  // have expired while no process was watching. Compare to restore those keys, but only if the
  // comparison keeps foreign ones.
  const mayLackSharedKeys =
    filter.sharesKeys && (found?.index ?? 0) > 0 && keepsForeign(found, mode);
  const isIncomplete = (lacksAuth || mayLackSharedKeys) && !isSourceGone;
  const seeding = needed ?? (isIncomplete ? startOfFullComparison(found) : undefined);
  if (found?.policy.keepsForeign === true && mode === 'prune') {
    logger.warn('--on-nonempty=prune: keys that exist only at the standby will be deleted');
  }
  // A comparison covers only the new prefixes, so it cannot find keys under the old ones.
  if (hasOtherFilter(found, filter)) {
    logger.warn(
      'keys written under the previous prefixes are kept even if the new prefixes exclude them: delete them manually',
    );
  }
  const policy = {
    filter: filterHash(filter),
    prefix: commonPrefixOf(filter),
    skipsAuth: !replicatesAuth || (lacksAuth && isSourceGone),
    keepsForeign: onNonempty === 'merge' || keepsForeign(found, mode),
    followsFailback:
      found?.policy.followsFailback === true || seedingOf(found)?.savedRevision !== undefined,
    servesOtherPairs: found?.policy.servesOtherPairs ?? false,
    // A rebuilt standby must show the direction too, to an instance that has lost its directory.
    sourceEndpoints: found?.policy.sourceEndpoints ?? reversedFrom,
    history: found?.policy.history,
  };
  return { foreignKeys, policy, seeding };
}

/** Returns the stored policy, with the rules' decision about foreign keys. */
export function policyUnder(
  found: Pick<Checkpoint, 'policy'> | undefined,
  { onNonempty }: NonemptyRules,
): Policy {
  return { ...(found?.policy ?? INITIAL_POLICY), keepsForeign: keepsForeign(found, onNonempty) };
}

/** Returns true if the destination was written with different prefixes. */
export function hasOtherFilter(found: Checkpoint | undefined, filter: KeyFilter): boolean {
  return found?.policy.filter !== undefined && found.policy.filter !== filterHash(filter);
}

/**
 * Checks that the replicated ranges may be written, and returns a `SeedingProgress` if the destination
 * must be compared first. Throws DEST_NOT_EMPTY if existing keys are in the way and the mode is
 * `refuse`. In any mode, throws DEST_CHECKPOINT_FOREIGN if they belong to another source ID or to a
 * promotion, and FAILBACK_UNSAVED_WRITES.
 *
 * @param found the destination's checkpoint
 */
export async function permitAcquire(
  found: Checkpoint | undefined,
  target: AcquireTarget,
  { onNonempty: mode, hasSeenPromotion }: NonemptyRules,
): Promise<Omit<AcquirePlan, 'policy'>> {
  const { client, filter, clusterId } = target;
  const obstacle = await findForeignKeys(found, target, mode);
  if (obstacle === undefined) return { foreignKeys: undefined, seeding: undefined };
  if (mode === 'refuse') {
    const { owners = [] } = found ? {} : await readOtherOwners(client, filter, clusterId);
    const isPromoted = owners.some(each => each.isPromoted && each.keys === 'same');
    const advice =
      '. It has been promoted, and `etcd-syncer failback` makes the old primary its standby';
    throw new SyncerError('DEST_NOT_EMPTY', isPromoted ? obstacle + advice : obstacle);
  }
  // A promoted cluster that was erased has lost its checkpoint and its record, but not its clients.
  const wasPromoted = found === undefined && (await hasSeenPromotion?.()) === true;
  // The operator's `resync` has permitted what the option alone may not do.
  const foreignKeys = isResyncing(found)
    ? undefined
    : { mode, ...(await readOtherOwners(client, filter, clusterId, wasPromoted)) };
  if (foreignKeys !== undefined) refuseOtherOwners(found, foreignKeys);
  // The comparison saves what it replaces, which the source's entries would not.
  const cause = found === undefined && (await findRehearsalCause(target));
  return { foreignKeys, seeding: { ...startOfFullComparison(found), foreign: true, ...cause } };
}

/** For a destination without a checkpoint, which a rehearsal's test may have deleted. */
export async function findRehearsalCause({
  client,
  filter,
  clusterId,
}: AcquireTarget): Promise<Pick<SeedingProgress, 'rehearsed'>> {
  const marker = new RehearsalMarker(client, checkpointKey(filter.checkpointPrefix, clusterId));
  return (await marker.exists()) ? { rehearsed: true } : {};
}

function refuseOtherOwners(
  checkpoint: Checkpoint | undefined,
  foreignKeys: ForeignKeysEvidence,
): void {
  const { clusterId } = foreignKeys;
  const objection = findObjection({ kind: 'acquire', clusterId, checkpoint, foreignKeys });
  if (objection !== undefined) throw foreignKeysError(foreignKeys, objection);
}

function isResyncing(found: Checkpoint | undefined): boolean {
  return stageNameOf(found) === 'resyncing';
}

/**
 * Says why the replicated ranges may hold keys that this start would replace, although the pair has
 * not written them. Checkpoints and keys that the filter excludes are always kept.
 */
async function findForeignKeys(
  found: Checkpoint | undefined,
  { client, filter }: AcquireTarget,
  mode: OnNonempty,
): Promise<string | undefined> {
  if (found === undefined) {
    const after = '' as ByteString;
    // The caller retries the whole check.
    const retry = <T>(_: string, attempt: () => Promise<T>): Promise<T> => attempt();
    for await (const [first] of targetPages({ client, filter, after, keysOnly: true, retry }))
      return `the destination already holds keys, such as ${JSON.stringify(first?.[0])}`;
    return undefined;
  }
  const { savedRevision } = seedingOf(found) ?? {};
  await new UnsavedWrites(client, filter, { clusterId: found.clusterId, savedRevision }).refuse();
  if (hasOtherFilter(found, filter)) {
    refuseMisjoined(found, filter);
    // Keys that the new filter adds were never written, and other keys may be in their place.
    return 'the standby was written with a different --prefix, --exclude-prefix or --dest-prefix: use the previous values, or set --on-nonempty to merge or prune to compare it with the primary';
  }
  return found.policy.keepsForeign && mode === 'prune' ? 'its keys were merged' : undefined;
}

/**
 * Throws DEST_PATHS_MISJOINED for keys that an earlier release wrote with the same options but
 * under different names. No mode can repair them: a comparison does not cover /newFoo when the keys
 * belong under /new/, and such a key may belong to another writer.
 */
function refuseMisjoined(found: Checkpoint, filter: KeyFilter): void {
  const text = filter.concatenatedText;
  if (text === undefined || found.policy.filter !== filterHash({ text })) return;
  const key = checkpointKey(filter.checkpointPrefix, found.clusterId);
  throw new SyncerError(
    'DEST_PATHS_MISJOINED',
    `an earlier release joined --prefix and --dest-prefix with a missing or doubled slash, so the keys it wrote have wrong names. Delete those keys and the checkpoint ${key} at the standby, then start with an empty data directory`,
  );
}
