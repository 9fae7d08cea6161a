import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { type ByteString, fromByteString } from '../../base/model/bytes.ts';
import { FROM_KEY } from '../../base/model/ranges.ts';
import { withTask } from '../../base/tasks.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import type { KeyCheckProgress } from '../../check/report.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { isGrpcProxy } from '../../etcd/client/grpc-proxy.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { toId } from '../../etcd/client/int64.ts';
import { isCompacted } from '../../etcd/client/is-compacted.ts';
import { countKeys } from '../../etcd/client/prefix.ts';
import type { HashOptions } from '../../modes/commands.ts';

/** A compaction that only one member has applied makes the hashes incomparable. */
const ATTEMPTS = 3;

/**
 * Compares the keys of each standby member with the primary's by their hashes, which cover values,
 * revisions and lease bindings. Returns undefined unless all are equal: the caller must then read
 * the keys.
 */
export async function compareHashes(options: HashOptions): Promise<KeyCheckProgress | undefined> {
  const { standby, logger, signal } = options;
  using opened = new DisposableStack();
  const clients = standby.endpoints.map(endpoint => opened.use(standby.onNewConnection(endpoint)));
  try {
    const members = await orAborted(findResponding(clients, logger), signal);
    using primary = await orAborted(findMember(options), signal);
    return await withTask('comparing hashes', () =>
      orAborted(compareAt(primary, members, options), signal),
    );
  } catch (error) {
    signal.throwIfAborted();
    if (!(error instanceof SyncerError)) throw error;
    logger.warn({ reason: error.message }, 'reading all keys, because a hash is not available');
  }
  return undefined;
}

/** Throws the last failure if none responds. */
async function findResponding(
  clients: readonly EtcdClient[],
  logger: Logger,
): Promise<EtcdClient[]> {
  const responding: EtcdClient[] = [];
  for (const client of clients) {
    try {
      await readHeader(client, FROM_KEY);
      responding.push(client);
    } catch (error) {
      if (responding.length === 0 && client === clients.at(-1)) throw error;
      logger.warn(
        { reason: errorText(error) },
        `the standby's member at ${client.endpoint} is not compared`,
      );
    }
  }
  return responding;
}

function equalAt(revision: number, count: number): KeyCheckProgress {
  const pairs = [{ index: 0, sourceRevision: revision, destinationRevision: revision }];
  return { compared: count, values: count, foreign: 0, unknown: 0, total: count, pairs };
}

/** A member applies no writes while it hashes, so the leader is the last choice. */
async function findMember({ source, logger }: HashOptions): Promise<EtcdClient> {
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
  return source.onNewConnection(await source.selectEndpoint());
}

async function compareAt(
  primary: EtcdClient,
  members: readonly EtcdClient[],
  { standby, onDiffering, logger }: HashOptions,
): Promise<KeyCheckProgress | undefined> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    // These linearizable reads wait until each member has applied what the primary has committed.
    const { revision } = await readHeader(standby, FROM_KEY);
    await Promise.all([primary, ...members].map(member => readHeader(member, FROM_KEY)));
    try {
      // For the revision of a compaction, a member would return the hash that it had then.
      const at = (await isCompacted(standby, fromByteString(FROM_KEY), revision - 1))
        ? 0
        : revision;
      // A read would time out behind the hash of a large database.
      const compared = await countKeys(standby, '' as ByteString, revision);
      const [found, expected] = await Promise.all([hashInTurn(members, at), primary.hashKv(at)]);
      const isComparable = [expected, ...found].every(
        each => each.revision === revision && each.compacted === expected.compacted,
      );
      if (!isComparable) continue;
      const differing = found.find(({ hash }) => hash !== expected.hash);
      if (differing === undefined) return equalAt(revision, compared);
      const { endpoint, hash } = differing;
      const hashes = { revision, primary: expected.hash, standby: hash, endpoint };
      logger.warn(hashes, 'the hashes differ: reading all keys to name the difference');
      onDiffering?.(endpoint);
      return undefined;
    } catch (error) {
      if (!isEtcdError(error, 'has been compacted')) throw error;
    }
  }
  logger.warn('reading all keys, because the hashes did not cover the same revisions');
  return undefined;
}

type MemberHash = Awaited<ReturnType<EtcdClient['hashKv']>> & { readonly endpoint: string };

/** One member hashes at a time, so that the others keep serving the standby's clients. */
async function hashInTurn(members: readonly EtcdClient[], revision: number): Promise<MemberHash[]> {
  const hashes: MemberHash[] = [];
  for (const member of members)
    hashes.push({ ...(await member.hashKv(revision)), endpoint: member.endpoint });
  return hashes;
}
