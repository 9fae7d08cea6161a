import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { type ByteString, fromByteString } from '../../base/model/bytes.ts';
import { FROM_KEY } from '../../base/model/ranges.ts';
import { withTask } from '../../base/tasks.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import type { Compaction, HashProof } from '../../contract/status/hash-proof.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { isGrpcProxy } from '../../etcd/client/grpc-proxy.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { toId } from '../../etcd/client/int64.ts';
import { isCompacted } from '../../etcd/client/is-compacted.ts';
import { countKeys } from '../../etcd/client/prefix.ts';
import type { HashedKeys } from '../../mirror/check/report.ts';
import { proveSinceCompaction } from '../../replica/readiness/compaction-proof.ts';

/** A compaction that only one member has applied makes the hashes incomparable. */
const ATTEMPTS = 3;

interface HashOptions {
  readonly source: EtcdClient;
  readonly standby: EtcdClient;
  /** True if the operator accepts that the primary's writes pause. */
  readonly mayPauseLeader: boolean;
  /** Its hash may stand for that of the present data. */
  readonly compaction?: Compaction | undefined;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/**
 * Compares a replica's keys with the primary's by their hashes, which cover values, revisions and
 * lease bindings. Returns undefined unless they are equal: the caller must then read the keys.
 */
export async function compareHashes(options: HashOptions): Promise<HashedKeys | undefined> {
  const { logger, signal } = options;
  try {
    const proven = await orAborted(compareSinceCompaction(options), signal);
    if (proven !== undefined) return proven;
    using member = await orAborted(findMember(options), signal);
    if (member !== undefined)
      return await withTask('comparing hashes', () =>
        orAborted(compareAt(member, options), signal),
      );
    logger.warn(
      "reading all keys, because no follower of the primary is among --source-endpoints. With --yes, the leader hashes them instead, which is faster but pauses the primary's writes for a second or more per GB",
    );
  } catch (error) {
    signal.throwIfAborted();
    if (!(error instanceof SyncerError)) throw error;
    logger.warn({ reason: error.message }, 'reading all keys, because a hash is not available');
  }
  return undefined;
}

async function compareSinceCompaction(options: HashOptions): Promise<HashedKeys | undefined> {
  const { standby, compaction } = options;
  if (compaction === undefined) return undefined;
  using member = standby.onNewConnection(await standby.selectEndpoint());
  const revision = await proveSinceCompaction({ ...options, compaction, standby: [member] });
  if (revision === undefined) return undefined;
  const count = await countKeys(standby, '' as ByteString, revision);
  return equalAt(revision, count, { kind: 'compaction-hash', ...compaction });
}

function equalAt(revision: number, count: number, proof: HashProof): HashedKeys {
  const pairs = [{ index: 0, sourceRevision: revision, destinationRevision: revision }];
  return { compared: count, values: count, foreign: 0, unknown: 0, total: count, pairs, proof };
}

/** A member applies no writes while it hashes, so the leader is the last choice. */
async function findMember({
  source,
  mayPauseLeader,
  logger,
}: HashOptions): Promise<EtcdClient | undefined> {
  for (const endpoint of source.endpoints) {
    const member = source.onNewConnection(endpoint);
    try {
      const { header, leader } = await member.status();
      // A proxy may send the next request to any member.
      if (toId(header?.member_id) !== toId(leader) && !(await isGrpcProxy(member))) return member;
    } catch (error) {
      logger.debug({ endpoint, reason: errorText(error) }, "could not read a member's status");
    }
    member.close();
  }
  return mayPauseLeader ? source.onNewConnection(await source.selectEndpoint()) : undefined;
}

async function compareAt(
  member: EtcdClient,
  { standby, logger }: HashOptions,
): Promise<HashedKeys | undefined> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    // These linearizable reads wait until the member has applied what the primary has committed.
    const { revision } = await readHeader(standby, FROM_KEY);
    await readHeader(member, FROM_KEY);
    try {
      // For the revision of a compaction, a member would return the hash that it had then.
      const at = (await isCompacted(standby, fromByteString(FROM_KEY), revision - 1))
        ? 0
        : revision;
      // A read would time out behind the hash of a large database.
      const compared = await countKeys(standby, '' as ByteString, revision);
      const [found, expected] = await Promise.all([standby.hashKv(at), member.hashKv(at)]);
      const isAtRevision = found.revision === revision && expected.revision === revision;
      if (!isAtRevision || found.compacted !== expected.compacted) continue;
      if (expected.hash === found.hash)
        return equalAt(revision, compared, { kind: 'present-hash' });
      const hashes = { revision, primary: expected.hash, standby: found.hash };
      logger.warn(hashes, 'the hashes differ: reading all keys to name the difference');
      return undefined;
    } catch (error) {
      if (!isEtcdError(error, 'has been compacted')) throw error;
    }
  }
  logger.warn('reading all keys, because the hashes did not cover the same revisions');
  return undefined;
}
