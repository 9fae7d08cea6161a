import type { EtcdMember } from '../../kit/cluster.ts';

/**
 * Matches the line that a member logs after a compaction, with the hash of the compacted history.
 */
const STORED = /"storing new hash","hash":(\d+),"revision":(\d+),"compact-revision":(-?\d+)/g;

/** Returns a member's hashes, keyed by the revisions that each covers. An interrupted compaction leaves no hash. */
function hashesOf(member: EtcdMember): Map<string, string> {
  const stored = [...member.log().matchAll(STORED)];
  return new Map(stored.map(([, hash = '', to, from]) => [`${from} to ${to}`, hash]));
}

export interface CompactionHashes {
  /** The number of source compactions for which at least one standby member logged a hash. */
  readonly compared: number;
  readonly differences: readonly string[];
}

/** Compares the compaction hashes that both sides have logged, across all restarts. */
export function compareCompactions(
  source: EtcdMember,
  members: readonly EtcdMember[],
): CompactionHashes {
  const expected = hashesOf(source);
  const compared = new Set<string>();
  const differences: string[] = [];
  for (const member of members) {
    for (const [revisions, hash] of hashesOf(member)) {
      const sourceHash = expected.get(revisions);
      if (sourceHash === undefined) continue;
      compared.add(revisions);
      if (hash === sourceHash) continue;
      differences.push(
        `${member.name} has ${hash} for ${revisions}, but the source has ${sourceHash}`,
      );
    }
  }
  return { compared: compared.size, differences };
}
