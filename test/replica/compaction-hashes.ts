import type { EtcdMember } from '../kit/cluster.ts';

/** What a member logs when it has compacted: the hash of the history that it went through. */
const STORED = /"storing new hash","hash":(\d+),"revision":(\d+),"compact-revision":(-?\d+)/g;

/** Returns a member's hashes, keyed by the revisions that each covers. An interrupted compaction leaves no hash. */
function hashesOf(member: EtcdMember): Map<string, string> {
  const stored = [...member.log().matchAll(STORED)];
  return new Map(stored.map(([, hash = '', to, from]) => [`${from} to ${to}`, hash]));
}

export interface CompactionHashes {
  /** Compactions of the source that at least one member of the standby has a hash of. */
  readonly compared: number;
  readonly differences: readonly string[];
}

/** Compares the hashes that both sides have logged for their compactions, over all their starts. */
export function compareCompactions(
  source: EtcdMember,
  members: readonly EtcdMember[],
): CompactionHashes {
  const expected = hashesOf(source);
  const compared = new Set<string>();
  const differences: string[] = [];
  for (const member of members) {
    for (const [revisions, hash] of hashesOf(member)) {
      const theirs = expected.get(revisions);
      if (theirs === undefined) continue;
      compared.add(revisions);
      if (hash === theirs) continue;
      differences.push(`${member.name} has ${hash} for ${revisions}, the source ${theirs}`);
    }
  }
  return { compared: compared.size, differences };
}
