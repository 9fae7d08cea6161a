import { createHash } from 'node:crypto';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { FROM_KEY } from '../../base/model/ranges.ts';
import { pause } from '../../base/util/pause.ts';
import type { Compaction } from '../../contract/status/hash-proof.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isGrpcProxy } from '../../etcd/client/grpc-proxy.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { readHistory } from '../../old-source/read-history.ts';

/*
 * Compares a replica with its primary without making a member hash its keys, which pauses its
 * writes. Each member has computed a hash of all its keys during its last compaction, and a watch
 * has the changes since. Damage to an older value after that compaction is not found.
 */

const MAX_AGE_SECONDS = 3_600;
/** How long to wait for members that are still compacting. */
const MAX_WAIT_MS = 60_000;
const POLL_MS = 250;
/** How much longer than a member's mean one of its compactions may take. */
const SLOW_COMPACTION_FACTOR = 1.5;

interface ProofOptions {
  /** One that every standby member has applied to its present data. */
  readonly compaction: Compaction | undefined;
  readonly source: EtcdClient;
  /** A client for each member to compare. */
  readonly standby: readonly EtcdClient[];
  /** Called with the endpoint of a standby member whose data differs from the primary's. */
  readonly onDiffering?: ((endpoint: string) => void) | undefined;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/** Resolves with the reason why a member must not be asked for the hash, if there is one. */
type FindObstacle = (member: EtcdClient) => Promise<string | undefined>;

/** Why the proof is not possible, or has failed. */
class Unproven extends Error {}

/**
 * Returns the revision up to which the data is equal. Returns undefined if it differs, or cannot be
 * compared in this way: the caller must then compare the present data.
 */
export async function proveSinceCompaction(options: ProofOptions): Promise<number | undefined> {
  const { compaction, logger, signal } = options;
  if (compaction === undefined || compaction.age_seconds > MAX_AGE_SECONDS) return undefined;
  try {
    return await compare(compaction, options);
  } catch (error) {
    signal.throwIfAborted();
    if (!(error instanceof Unproven || error instanceof SyncerError)) throw error;
    logger.info({ reason: errorText(error) }, "could not use the last compaction's hash");
    return undefined;
  }
}

async function compare(compaction: Compaction, options: ProofOptions): Promise<number> {
  const { source, standby, signal } = options;
  const { revision: compacted } = compaction;
  const findObstacle = awaitingCompaction(compaction, signal);
  for (const member of standby) {
    const obstacle = await findObstacle(member);
    if (obstacle !== undefined) throw new Unproven(obstacle);
  }
  using primary = await findFinished(source, findObstacle);
  // The standby comes first, so that a hash which is missing after all pauses no writes.
  const members = [...standby, primary];
  const requireEqual = (results: readonly string[], reason: string): void => {
    const differing = standby.find((_, i) => results[i] !== results.at(-1));
    if (differing === undefined) return;
    options.onDiffering?.(differing.endpoint);
    throw new Unproven(`${reason} at ${differing.endpoint}`);
  };
  const hashes: string[] = [];
  for (const member of members) hashes.push(await readStoredHash(member, compacted));
  requireEqual(hashes, `the hash of revision ${compacted} differs`);

  // These linearizable reads wait until each member has applied what the primary has committed.
  const { revision } = await readHeader(primary, FROM_KEY);
  const digestAt = async (member: EtcdClient): Promise<string> => {
    if ((await readHeader(member, FROM_KEY)).revision < revision)
      throw new Unproven(`${member.endpoint} is below revision ${revision}`);
    return await digestChanges(member, { after: compacted, upTo: revision, signal });
  };
  const digests = await Promise.all(members.map(digestAt));
  requireEqual(digests, `the changes after revision ${compacted} differ`);
  return revision;
}

async function findFinished(source: EtcdClient, findObstacle: FindObstacle): Promise<EtcdClient> {
  const obstacles: string[] = [];
  for (const endpoint of source.endpoints) {
    const member = source.onNewConnection(endpoint);
    const obstacle = await findObstacle(member);
    // A proxy may send the next request to any member.
    if (obstacle === undefined && !(await isGrpcProxy(member))) return member;
    obstacles.push(obstacle ?? `${endpoint} is a proxy`);
    member.close();
  }
  throw new Unproven(obstacles.join('; '));
}

/**
 * A member that lacks the hash would silently compute it, so one that is still compacting is waited
 * for. etcd keeps no hash of a compaction that it applied before it had finished the previous one.
 */
function awaitingCompaction(compaction: Compaction, signal: AbortSignal): FindObstacle {
  const { revision, age_seconds, interval_seconds = Number.POSITIVE_INFINITY } = compaction;
  const startedMs = performance.now();
  return async member => {
    const { endpoint } = member;
    try {
      for (;;) {
        const waitedMs = performance.now() - startedMs;
        const metrics = await member.metrics();
        const state = metrics?.compactionState(revision, 1_000 * age_seconds + waitedMs);
        if (metrics === undefined || state === 'absent')
          return `${endpoint} does not report that compaction as its last`;
        if (1_000 * interval_seconds < SLOW_COMPACTION_FACTOR * metrics.meanCompactionMs)
          return `${endpoint} may not have finished the previous compaction in time`;
        if (state === 'finished') return undefined;
        if (waitedMs > MAX_WAIT_MS) return `${endpoint} is still compacting`;
        await pause(POLL_MS, signal);
      }
    } catch (error) {
      return `could not read the metrics of ${member.endpoint}: ${errorText(error)}`;
    }
  };
}

async function readStoredHash(member: EtcdClient, compacted: number): Promise<string> {
  const { hash, compacted: previous } = await member.hashKv(compacted);
  if (previous >= compacted) throw new Unproven(`${member.endpoint} has not kept it`);
  // The hash also covers the history since the previous compaction.
  return `${hash} after ${previous}`;
}

async function digestChanges(
  member: EtcdClient,
  range: Parameters<typeof readHistory>[1],
): Promise<string> {
  const digest = createHash('sha256');
  const isComplete = await readHistory(member, range, changes => {
    for (const { revision, key, value, lease } of changes) {
      digest.update(`${revision} ${lease} ${key.length} ${value?.length} ${key}`, 'latin1');
      if (value !== undefined) digest.update(value);
    }
  });
  if (!isComplete) throw new Unproven('the changes since are too many, or have been compacted');
  return digest.digest('hex');
}
