import { randomBytes } from 'node:crypto';
import { isForbiddenAtSource } from '../../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { type ByteString, EMPTY_BYTES, utf8ToByteString } from '../../base/model/bytes.ts';
import type { Context } from '../../config/context.ts';
import { openDestinationClient } from '../../config/destination-client.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { Config } from '../../config/options.ts';
import { openSourceClient } from '../../config/source-client.ts';
import { askEachEndpoint } from '../../etcd/client/each-endpoint.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { readDivergence } from '../../storage/data-dir/one-history.ts';
import type { MeetSource } from '../source/source.ts';
import {
  checkpointKey,
  decodeIfKnown,
  type ExistingCheckpoint,
  filterMark,
  readCheckpoint,
  readCheckpoints,
  replaceCheckpoints,
} from '../writer/checkpoint.ts';
import { neededSeeding } from '../writer/on-nonempty.ts';
import { sameCluster } from '../writer/refuse-source.ts';
import type { Checkpoint } from '../writer/types.ts';
import { planResync, type ResyncPlan } from './plan-resync.ts';

/** A running etcd-syncer writes its checkpoint all the time until it notices that ours is there. */
const ATTEMPTS = 20;

interface ResyncOptions extends Context {
  readonly meet: MeetSource;
  readonly dryRun: boolean;
  readonly isForced: boolean;
}

export interface ResyncReport extends ResyncPlan {
  readonly clusterId: bigint;
  readonly sourceRevision: number | undefined;
}

/**
 * Requests that the destination be compared with the source as it is now, by whichever etcd-syncer runs or is started
 * later. Only the checkpoint is changed: its new history marks their data directories as outdated.
 *
 * Errors: those of planResync, SAME_CLUSTER, DEST_NOT_EMPTY, of the source and the destination.
 */
export async function resync(options: ResyncOptions): Promise<ResyncReport> {
  const { config } = options;
  const { clusterId } = await options.meet(options);
  const isReachable = config.sourceEndpoints.length > 0;
  using source = isReachable ? await openSourceClient(options) : undefined;
  using client = await openDestinationClient(options);
  for (let attempt = 1; ; attempt += 1) {
    const report = await attemptResync(options, source, client, clusterId);
    if (report !== undefined) return report;
    if (attempt === ATTEMPTS) {
      throw new SyncerError(
        'DEST_UNREACHABLE',
        'the checkpoint moved each time it was to be replaced: try again',
      );
    }
  }
}

/** undefined = a checkpoint moved meanwhile. */
async function attemptResync(
  { config, dryRun, isForced }: ResyncOptions,
  source: EtcdClient | undefined,
  client: EtcdClient,
  clusterId: bigint,
): Promise<ResyncReport | undefined> {
  const prefix = utf8ToByteString(config.checkpointPrefix);
  const key = checkpointKey(prefix, clusterId);
  const ask = <T>(question: () => Promise<T>) => askEachEndpoint(config.destEndpoints, question);
  // An unreadable checkpoint was put there by hand, to keep every etcd-syncer away.
  const there = await ask(() => readCheckpoint(client, key));
  const sourceRevision = await revisionOf(
    source,
    key,
    there.checkpoint,
    there.answeredBy === clusterId,
  );
  const found = await ask(() => readCheckpoints(client, prefix));
  const plan = planResync({
    clusterId,
    sourceRevision,
    found,
    filter: filterMark(keyFilterOf(config)),
    noted: (await readDivergence(config.dataDir))?.message,
    isForced,
    nowMs: Date.now(),
  });
  const report = { ...plan, clusterId, sourceRevision };
  if (plan.next === undefined) return report;
  const next = plan.before === undefined ? await intoUnknown(plan.next, config, client) : plan.next;
  if (dryRun) return report;
  const writer = randomBytes(8).toString('hex');
  const changes = [{ key, version: versionOf(found, clusterId), checkpoint: { ...next, writer } }];
  const { before } = plan;
  if (before !== undefined && before.clusterId !== clusterId) {
    const left = { ...before, successor: clusterId, writer };
    const version = versionOf(found, before.clusterId);
    changes.push({ key: checkpointKey(prefix, before.clusterId), version, checkpoint: left });
  }
  return (await replaceCheckpoints(client, changes)) ? report : undefined;
}

/** Begins at a destination whose keys may be anybody's: --on-nonempty says what becomes of them. Errors: DEST_NOT_EMPTY. */
async function intoUnknown(
  next: Omit<Checkpoint, 'writer'>,
  config: Config,
  client: EtcdClient,
): Promise<Omit<Checkpoint, 'writer'>> {
  const { onNonempty } = config;
  await neededSeeding(undefined, client, keyFilterOf(config), onNonempty);
  return onNonempty === 'merge' ? { ...next, keepsForeign: true } : next;
}

function versionOf(found: readonly ExistingCheckpoint[], clusterId: bigint): number {
  return found.find(({ checkpoint }) => checkpoint.clusterId === clusterId)?.version ?? 0;
}

/**
 * The source's revision, as its leader tells: a standby that is whole must not be given up for a source that can't be
 * followed. undefined = our user may not ask, or there is only its peer port to ask.
 *
 * Errors: SAME_CLUSTER when the source has the destination's own checkpoint; those of the client.
 */
async function revisionOf(
  source: EtcdClient | undefined,
  key: ByteString,
  there: Checkpoint | undefined,
  hasOneId: boolean,
): Promise<number | undefined> {
  if (source === undefined) return undefined;
  try {
    const { header, kvs } = await askEachEndpoint(source.endpoints, () =>
      source.range({ key: Buffer.from(key, 'latin1') }),
    );
    const here = decodeIfKnown(kvs?.[0]?.value ?? EMPTY_BYTES);
    // The position may have moved between the two answers, the writer's name stays.
    if (hasOneId && here?.writer === there?.writer) throw sameCluster(there?.clusterId ?? 0n);
    return toNumber(header?.revision);
  } catch (error) {
    const { code } = toSyncerError(error);
    if (isForbiddenAtSource(code)) return undefined;
    throw error;
  }
}
