import { errorText } from '../../base/errors/errors.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { digestSnapshot, type SnapshotDigest } from '../../check/snapshot-digest.ts';
import { readKeysAt } from '../../clusters/majority/key-reads.ts';
import { namesOf, type Tally, tally, type Vote } from '../../clusters/majority/tally.ts';
import type { Voters } from '../../clusters/majority/voters.ts';
import type { Download } from '../../download/intact-snapshot.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toId } from '../../etcd/client/int64.ts';

/* Compares a download with the other members, including the past revisions that `Majority` does not read. */

/** Below etcd's default for --max-txn-ops. */
const READS_PER_REQUEST = 64;
const HASH_TIMEOUT_MS = 60_000;

export interface Confirmation extends Tally {
  /** True if another member has the same data and none is known to differ, or if a majority has. */
  readonly isConfirmed: boolean;
  /** Why each member that was asked has no vote. */
  readonly failures: readonly string[];
}

/**
 * A member applies no writes while it hashes. So the members are asked one at a time, the leader last,
 * and only until the answer is known. Call `voters.connect` first.
 *
 * @param outvoted a member whose own snapshot the majority has contradicted
 */
export async function confirmDownload(
  { file, meta, memberId }: Download,
  voters: Voters,
  signal: AbortSignal,
  outvoted?: bigint,
): Promise<Confirmation> {
  // A grpc-proxy does not list the members.
  const listed = voters.all.length > 0 ? voters.all : stored(meta.membership);
  const members = listed.filter(member => !isVirtual(member));
  const votes = new Map<bigint, Vote>([[memberId, 'same']]);
  if (outvoted !== undefined) votes.set(outvoted, 'differs');
  const failures: string[] = [];
  const count = (): Confirmation => {
    const result = tally(members, votes);
    const isUndisputed = result.agreeing.length > 1 && result.differing.length === 0;
    return { ...result, isConfirmed: result.outcome === 'agreed' || isUndisputed, failures };
  };
  if (count().isConfirmed) return count();

  const [digest, leader] = await Promise.all([
    digestSnapshot(file, signal),
    orAborted(leaderOf(voters), signal),
  ]);
  const others = members.filter(({ id }) => !votes.has(id));
  const compare = comparisonWith(digest, memberId, voters);
  for (const member of others.toSorted(
    (a, b) => Number(a.id === leader) - Number(b.id === leader),
  )) {
    try {
      const asking = voters.ask(member.id, (client, { revision }) => compare(client, revision));
      votes.set(member.id, await orAborted(asking, signal));
    } catch (error) {
      signal.throwIfAborted();
      failures.push(`${namesOf([member])}: ${errorText(error)}`);
    }
    const { isConfirmed, outcome } = count();
    if (isConfirmed || outcome === 'refuted') break;
  }
  return count();
}

function stored({ members }: Download['meta']['membership']): Tally['silent'] {
  return [...members.values()].filter(({ isLearner }) => !isLearner);
}

/** The leader only decides the order, so the comparison continues without it. */
function leaderOf(voters: Voters): Promise<bigint | undefined> {
  return voters
    .askInTurn(async client => toId((await client.status()).leader))
    .catch(() => undefined);
}

/** Returns a function that takes a member and its current revision, and throws if it proves nothing. */
function comparisonWith(
  digest: SnapshotDigest,
  sender: bigint,
  voters: Voters,
): (client: EtcdClient, current: number) => Promise<Vote> {
  let atSender: Promise<MemberHash> | undefined;
  return async (client, current) => {
    if (current < digest.revision || !(await hasReplacedValues(client, digest))) return 'differs';
    const found = await hashAt(client, current, digest);
    if (found.hash === digest.hash) return 'same';
    // Only etcd's own hashes prove a difference, and only if both were computed in the same way.
    atSender ??= voters.ask(sender, (own, { revision }) => hashAt(own, revision, digest));
    const expected = await atSender;
    if (found.hash === expected.hash) return 'same';
    if (found.scope === expected.scope) return 'differs';
    throw new Error(`its hash is of ${found.scope}, and the sender's of ${expected.scope}`);
  };
}

async function hasReplacedValues(
  client: EtcdClient,
  { replaced, compactRevision }: SnapshotDigest,
): Promise<boolean> {
  for (let start = 0; start < replaced.length; start += READS_PER_REQUEST) {
    const batch = replaced.slice(start, start + READS_PER_REQUEST);
    const reads = batch.map(({ read }) => read);
    const answer = await readKeysAt(client, reads, compactRevision);
    if (answer === 'compacted') throw new Error('it has been compacted since');
    if (answer === 'future' || batch.some(({ digest }, i) => digest !== answer.digests[i]))
      return false;
  }
  return true;
}

interface MemberHash {
  readonly hash: number;
  /** All that the hash depends on, apart from the data. */
  readonly scope: string;
}

async function hashAt(
  client: EtcdClient,
  current: number,
  digest: SnapshotDigest,
): Promise<MemberHash> {
  const { version } = await client.status();
  // For the revision of a compaction, a member would return the hash that it had then.
  const isAtCompaction = current === digest.revision && current === digest.compactRevision;
  const { hash, compacted, revision } = await orAborted(
    client.hashKv(isAtCompaction ? 0 : digest.revision),
    AbortSignal.timeout(HASH_TIMEOUT_MS),
  );
  return { hash, scope: `revisions ${Math.max(compacted, 0)} to ${revision} in etcd ${version}` };
}
