import { SyncerError } from '../base/errors/errors.ts';
import { fromByteString } from '../base/model/bytes.ts';
import type { Side } from '../base/model/side.ts';
import { filterHash } from '../checkpoint/checkpoint.ts';
import { isUnfiltered, ownsAllKeys } from '../checkpoint/scope.ts';
import { isActive } from '../checkpoint/upstream.ts';
import { decidePrimary, unseen } from '../clusters/primary/decide.ts';
import type { OtherPairs } from '../clusters/primary/other-pairs.ts';
import { keyFilterOf } from '../config/key-filter.ts';
import type { Config } from '../config/options.ts';
import { describeCopier } from '../promotion/copier-status.ts';
import { isNamedMember } from './endpoints.ts';
import type { Choice, CommonFacts, Facts, Promotion, Source } from './facts.ts';

/* Decides what a pair needs because other pairs use its clusters too. It does no I/O. */

/**
 * Returns a --checkpoint-prefix if the default one belongs to another pair of the same source, or if
 * this pair has been given its own before.
 */
export function findCheckpointPrefix(
  config: Config,
  sourceId: bigint,
  { checkpoints }: OtherPairs,
): string | undefined {
  const filter = keyFilterOf(config);
  const root = config.checkpointPrefix;
  const stored = checkpoints.map(({ prefix, checkpoint }) => ({
    ...checkpoint,
    checkpointPrefix: fromByteString(prefix).toString(),
  }));
  const ofSource = stored.filter(({ clusterId }) => clusterId === sourceId);
  const own = ofSource.find(
    each => (each.policy.filter ?? filterHash(filter)) === filterHash(filter),
  );
  if (own !== undefined) return own.checkpointPrefix === root ? undefined : own.checkpointPrefix;
  if (!ofSource.some(({ checkpointPrefix }) => checkpointPrefix === root)) return undefined;
  if (filter.destinationPrefixes.some(prefix => root.startsWith(prefix))) {
    const text = `another pair replicates some keys of this source to the standby, and this one would write them too: limit it with --prefix, or end that pair first`;
    throw new SyncerError('DEST_NOT_EMPTY', text);
  }
  const name = nameOf(filter.destinationPrefixes[0] ?? '');
  for (let number = 1; ; number += 1) {
    const candidate = `${root}${name}${number === 1 ? '' : `-${number}`}/`;
    if (!stored.some(({ checkpointPrefix }) => checkpointPrefix === candidate)) return candidate;
  }
}

/** True if a learner has written this pair's checkpoint, whose position a watch cannot continue from. */
export function hasLearnerCheckpoint(
  config: Config,
  sourceId: bigint,
  { checkpoints }: OtherPairs,
): boolean {
  const own = filterHash(keyFilterOf(config));
  return checkpoints.some(
    ({ checkpoint: { clusterId, source, policy } }) =>
      clusterId === sourceId && source === undefined && (policy.filter ?? own) === own,
  );
}

/** A name that ends like a cluster ID would be taken for a checkpoint's key. */
function nameOf(prefix: string): string {
  const words = prefix.match(/[A-Za-z0-9]+/g) ?? [];
  const name = words.join('-').slice(0, 32);
  return name === '' || name === 'primary' || /[0-9a-f]{8}$/.test(name) ? 'pair' : name;
}

export function chooseCheckpointPrefix({ dest: { checkpointPrefix } }: CommonFacts): Choice[] {
  if (checkpointPrefix === undefined) return [];
  const reason = `Another pair replicates other keys of this source to the standby, so this one has its own checkpoint-prefix, ${checkpointPrefix}.`;
  return [{ reason, settings: { checkpointPrefix } }];
}

/** Returns undefined unless the destination regards itself as this source's successor. */
export function findPromotion(
  { clusterId, records, checkpoints }: OtherPairs,
  source: Pick<Source, 'clusterId' | 'records'>,
): Promotion | undefined {
  const destination = { ...unseen(clusterId), records: records.map(({ record }) => record) };
  const decide = (atSource: Source['records'] = []): Side | undefined =>
    decidePrimary({ source: { ...unseen(source.clusterId), records: atSource }, destination })
      .primary;
  if (decide() !== 'destination') return undefined;
  const primary = decide(source.records);
  // Only a mirror has a checkpoint.
  const isMirror = checkpoints.some(({ checkpoint }) => checkpoint.clusterId === source.clusterId);
  return {
    mode: isMirror ? 'mirror' : 'replica',
    primary: primary === 'destination' ? 'dest' : primary,
  };
}

/** Returns the cluster whose mirror treats all of the destination's keys as its own. */
export function findOtherPrimary(
  { checkpoints }: OtherPairs,
  sourceId: bigint,
): bigint | undefined {
  return checkpoints
    .map(({ checkpoint }) => checkpoint)
    .filter(each => each.clusterId !== sourceId && isActive(each))
    .find(each => isUnfiltered(each) && (each.policy.followsFailback || ownsAllKeys(each)))
    ?.clusterId;
}

/** For a mirror into a cluster of another pair. */
export function describeDestinationPair({ dest, config }: CommonFacts): Choice[] {
  if (dest.mirrorOf !== undefined) {
    const reason = `Warning: the destination is the standby of cluster ${dest.mirrorOf.toString(16)}, which would get none of these keys, and whose pair reports them as differences. Name that pair's gateway in dest-endpoints instead (docs/2-set-up/mirror-mode.md#a-destination-that-fails-over).`;
    return [{ reason, settings: {} }];
  }
  if (!dest.hasStandby) return [];
  const reason = isNamedMember(dest, config.destEndpoints)
    ? "Warning: the destination has a standby of its own, but dest-endpoints names its members, so this service would not follow a failover. Name that pair's gateway instead (docs/2-set-up/mirror-mode.md#a-destination-that-fails-over)."
    : 'The destination has a standby of its own. This service follows its failovers through the gateway.';
  return [{ reason, settings: {} }];
}

export function describeCopiers({ source: { copiers = [] }, dest }: Facts): Choice[] {
  const others = copiers.filter(({ cluster_id }) => cluster_id !== dest.clusterId.toString(16));
  return others.map(copier => ({
    reason: `${copier.direct ? 'Warning: a' : 'A'} copier feeds the primary from ${describeCopier(copier, 'standby')}`,
    settings: {},
  }));
}

/** A replica's standby refuses writes, and a consumer that cannot write sees no provider. */
export function chooseForwarding({ source, given }: Facts): Choice[] {
  if (!source.hasDubbo) return [];
  if (String(given.forwardWrites) === 'false') {
    const reason =
      "Dubbo's consumers write when they subscribe. Without forward-writes, they must use a gateway at both sites.";
    return [{ reason, settings: {} }];
  }
  const reason =
    "Dubbo's consumers write when they subscribe, so forward-writes lets those at the standby do that. Any client of the standby can then write to the primary, with its own permissions.";
  return [{ reason, settings: { forwardWrites: true } }];
}
