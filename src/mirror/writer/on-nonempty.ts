import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { checkpointKey, filterMark, readCheckpoints } from './checkpoint.ts';
import type { Scope } from './guarded-commits.ts';
import { targetPages } from './key-pages.ts';
import type { DestinationParts } from './parts.ts';
import type { Checkpoint, Seeding } from './types.ts';
import { toCompare } from './validate-checkpoint.ts';

/** The policy for keys that the destination already holds before our first write. */
export type OnNonempty = 'refuse' | 'merge' | 'prune';

interface ClaimOptions {
  readonly onNonempty: OnNonempty;
  readonly isSourceGone: boolean;
}

/**
 * Decides the scope of our claim on a destination, and whether the destination has to be compared first.
 *
 * @param found the destination's checkpoint
 *
 * Errors: those of neededSeeding.
 */
export async function claimTerms(
  found: Checkpoint | undefined,
  { client, filter, auth, logger }: DestinationParts,
  { onNonempty, isSourceGone }: ClaimOptions,
): Promise<Scope & Pick<Checkpoint, 'seeding'>> {
  const replicatesAuth = auth !== undefined;
  // Comparing needs the source: without it, at a promotion, changed prefixes are an error, and nothing is pruned.
  const mode = isSourceGone ? 'refuse' : onNonempty;
  const needed = await neededSeeding(found, client, filter, mode);
  // Later entries do not bring the users and roles that were left out until now.
  const lacksAuth = found?.skipsAuth === true && replicatesAuth;
  // Others' leases may have taken our keys along while we were not watching. Compare, unless that would delete their
  // keys.
  const isShared = filter.sharesKeys && (found?.index ?? 0) > 0 && keepsForeign(found, mode);
  const seeding = (lacksAuth || isShared) && !isSourceGone ? toCompare(found) : needed;
  if (found?.keepsForeign === true && mode === 'prune') {
    logger.warn('--on-nonempty=prune: keys that only the destination has go');
  }
  // No comparison finds keys of the earlier prefixes: it looks only at what the new prefixes choose.
  if (hasOtherFilter(found, filter)) {
    logger.warn(
      'keys written with the earlier prefixes that the new ones leave out stay as they are: delete them by hand',
    );
  }
  return {
    filter: filterMark(filter),
    skipsAuth: !replicatesAuth || (lacksAuth && isSourceGone),
    keepsForeign: onNonempty === 'merge' || keepsForeign(found, mode),
    seeding,
  };
}

/** Returns true when the destination was written with other prefixes. */
function hasOtherFilter(found: Checkpoint | undefined, filter: KeyFilter): boolean {
  return found?.filter !== undefined && found.filter !== filterMark(filter);
}

/**
 * Returns true when keys that only the destination has may be somebody else's and stay: from a start with `merge` until
 * one with `prune`.
 *
 * @param found the destination's checkpoint
 */
export function keepsForeign(found: Checkpoint | undefined, mode: OnNonempty): boolean {
  return mode === 'merge' || (mode !== 'prune' && found?.keepsForeign === true);
}

/**
 * Looks whether we may write where our keys land, and whether the destination has to be compared before we do.
 *
 * @param found the destination's checkpoint
 *
 * Errors: DEST_NOT_EMPTY, those of the client.
 */
export async function neededSeeding(
  found: Checkpoint | undefined,
  client: EtcdClient,
  filter: KeyFilter,
  mode: OnNonempty,
): Promise<Seeding | undefined> {
  return found === undefined
    ? await seedingWithoutCheckpoint(client, filter, mode)
    : seedingBehindCheckpoint(found, filter, mode);
}

/**
 * Looks whether the destination is free for us, before its first checkpoint is written: with keys where
 * ours may land, `refuse` fails, `merge` leaves them, and `prune` has the destination compared, so that
 * only what the source lacks is deleted. Checkpoints of syncers and what the filter leaves out stay.
 *
 * Errors: DEST_NOT_EMPTY with an example, those of refuseFormer and the client.
 */
async function seedingWithoutCheckpoint(
  client: EtcdClient,
  filter: KeyFilter,
  mode: OnNonempty,
): Promise<Seeding | undefined> {
  if (mode === 'merge') {
    await refuseFormer(client, filter);
    return undefined;
  }
  const pages = targetPages({
    client,
    filter,
    after: '' as ByteString,
    keysOnly: true,
    // The caller retries the whole check.
    retry: (_, attempt) => attempt(),
  });
  for await (const [first] of pages) {
    if (mode === 'prune') return toCompare(undefined);
    throw new SyncerError(
      'DEST_NOT_EMPTY',
      `the destination holds keys, such as ${JSON.stringify(first?.[0])}`,
    );
  }
  return undefined;
}

/**
 * Refuses to merge into data that another cluster ID left under the same prefixes. A source that was set up anew, or
 * restored with another token, has a new cluster ID and would take its former keys for somebody else's: those that it
 * no longer has would stay for ever. Errors: DEST_CHECKPOINT_FOREIGN, those of the client.
 */
async function refuseFormer(client: EtcdClient, filter: KeyFilter): Promise<void> {
  const mark = filterMark(filter);
  const former = (await readCheckpoints(client, filter.checkpointPrefix)).find(
    ({ checkpoint: { filter: theirs, successor, promoted } }) =>
      theirs === mark && successor === undefined && promoted === undefined,
  );
  if (former === undefined) return;
  const id = former.checkpoint.clusterId.toString(16);
  const text = `the destination has what cluster ${id} had under these prefixes: if that is what the source was before, run \`etcd-syncer resync\``;
  throw new SyncerError('DEST_CHECKPOINT_FOREIGN', text);
}

/**
 * Decides whether changed options require a comparison. Keys that are new to the filter were never written, and other
 * keys may lie where they go: the destination has to be compared, unless the mode is `refuse`. It is also compared when
 * foreign keys that were kept so far are now to be pruned.
 *
 * Errors: DEST_NOT_EMPTY, DEST_PATHS_MISJOINED.
 */
function seedingBehindCheckpoint(
  found: Checkpoint,
  filter: KeyFilter,
  mode: OnNonempty,
): Seeding | undefined {
  if (hasOtherFilter(found, filter)) refuseMisjoined(found, filter);
  if (found.keepsForeign === true && mode === 'prune') return toCompare(found);
  if (!hasOtherFilter(found, filter)) return undefined;
  if (mode !== 'refuse') return toCompare(found);
  throw new SyncerError(
    'DEST_NOT_EMPTY',
    'it holds what we wrote with another --prefix, --exclude-prefix or --dest-prefix: give the old ones, or have it compared',
  );
}

/**
 * Refuses keys that an earlier release wrote with the same options but under other names. No mode repairs them: a
 * comparison does not look at /newFoo when the keys belong under /new/, and such a key may be another writer's.
 */
function refuseMisjoined(found: Checkpoint, filter: KeyFilter): void {
  const text = filter.concatenatedText;
  if (text === undefined || found.filter !== filterMark({ text })) return;
  const key = checkpointKey(filter.checkpointPrefix, found.clusterId);
  throw new SyncerError(
    'DEST_PATHS_MISJOINED',
    `an earlier release joined --prefix and --dest-prefix with a missing or doubled slash, so the keys it wrote have wrong names. Delete those keys and the checkpoint ${key} at the destination, then start with an empty data directory`,
  );
}
